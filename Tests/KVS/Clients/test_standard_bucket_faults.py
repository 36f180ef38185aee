"""Each operation meets each fault at each of its requests to a bucket that needs no locks, as Amazon's."""

from servers import ServerTest
from standard_bucket import StandardBucket
from test_bucket_faults import OnEveryBucket


class WithoutLocks(OnEveryBucket, ServerTest):
    store_type, has_locks = StandardBucket, False
