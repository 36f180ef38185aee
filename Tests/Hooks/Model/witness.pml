/* One lock with a witness. docs/design/witness.md names the rules; `make model` checks every variant.
 *
 * Pod A is modelled in full. Pod B stands for all other Pods, and starts when the Lease is free.
 * Any step can be postponed for ever, which covers partitions, outages, pauses and stale watches.
 * Timers are relative and versions are "current or not", so runs have no bound on time, on restarts
 * or on replacements. All clocks have the same rate. Each -DNO_... removes one rule.
 *
 * The witness is more generous than the real one: it says yes to anything that names its ID, as
 * after a restart with nothing in memory. Any replica can be chosen, on any node.
 */
#ifndef E
#define E 2                 /* expiration, in ticks */
#endif
#ifndef G
#define G 4                 /* outage tolerance, in ticks; -DFOREVER makes it infinite */
#endif
#ifndef N
#define N 2                 /* replicas that run at the same time */
#endif
#define NONE N              /* so a trace shows "no witness" as 2 */
#define GONE (N + 1)        /* any ID that no process has any longer */
#define MIN(a, b) ((a) < (b) -> (a) : (b))
#ifdef FOREVER
#define OLDEST E
#else
#define OLDEST G
#endif

mtype = { FREE, A, B, IDLE, SENT, ANSWERED };

/* The Lease, and conditional writes on their way to it. Those outlive their senders. */
mtype owner = A;
byte witness = NONE;
byte stampAge;              /* used only by NO_FIRST_SIGHT */
bit expiring, handingBack, lateRenewal;
byte lateBinds;             /* a bit for each witness that an abandoned or repeated bind names */

/* Replicas: whether each has seen the stored renewal, and the ticks since that or its last promise. */
bit seen[N];
byte age[N];

/* Whether the boots that the Lease records for A and for its witness are over. */
bit holderRebooted, witnessRebooted;
bit hasRebooted;            /* used only by NO_FRESH_READ and NO_OWN_BOOT_ID */

/* Whether a replica's read of the Nodes has shown an end since the stored renewal, and the ticks since. */
bit absent;
byte absentAge;

/* A's sidecar. The application runs while grant > 0. */
byte grant = E, cap = G, trusted = NONE, saved = NONE;
bit renewed, versionIsCurrent;       /* a renewal has just succeeded; it is still the last one */
mtype p = IDLE; byte pTo, pAge;      /* its request for a promise */
mtype w = IDLE; byte wTo, wAge;      /* its write, which can be in flight at the same time */
bit wIsBind, wIsCurrent;

bit overlap;
byte i, k, n;               /* scratch */

inline written() {
  versionIsCurrent = 0; wIsCurrent = 0; handingBack = 0;
#ifndef NO_CONDITIONAL_EXPIRY
  expiring = 0;
#endif
#ifndef NO_CONDITIONAL_BIND
  lateBinds = 0;
#endif
}
inline stamp() { for (i : 0 .. N - 1) { seen[i] = 0; age[i] = 0 }; i = 0; stampAge = 0; absent = 0; absentAge = 0 }
inline endPromise() { p = IDLE; pTo = 0; pAge = 0 }
inline endWrite() { w = IDLE; wTo = 0; wAge = 0; wIsBind = 0; wIsCurrent = 0 }

inline tick() {
  printf("tick\n");
  grant = (grant > 0 -> grant - 1 : 0);
#ifndef FOREVER
  cap = (cap > 0 -> cap - 1 : 0);
#endif
#ifdef NO_FIRST_SIGHT
  stampAge = MIN(stampAge + 1, OLDEST);
#endif
  for (i : 0 .. N - 1) { age[i] = (seen[i] -> MIN(age[i] + 1, OLDEST) : 0) }; i = 0;
  absentAge = (absent -> MIN(absentAge + 1, E) : 0);
  pAge = (p == IDLE -> 0 : MIN(pAge + 1, E));
  wAge = (w == IDLE -> 0 : MIN(wAge + 1, OLDEST))
}

/* ---- Replicas ---- */

#if defined(NO_WITNESS_ONLY)
#define LIMIT(r) E
#elif defined(FOREVER)
#define LIMIT(r) (witness == NONE || witness == r -> E : 255)
#else
#define LIMIT(r) (witness == NONE || witness == r -> E : G)
#endif
#ifdef NO_NODE_WAIT
#define NODES_GONE absent
#else
#define NODES_GONE (absent && absentAge >= E)
#endif
#define EXPIRED(r) (owner == A && seen[r] && (age[r] >= LIMIT(r) || NODES_GONE && age[r] >= E))
/* Anyone may delete the Node of one machine that runs, or register another machine under its name. So if
 * each Node is gone or has another boot, only one boot is known to be over: the witness's, or A's. */
#if defined(NO_BOTH_NODES)  /* A's Node is missing */
#define NODES_SHOW_END (witness != NONE)
#elif defined(NO_FRESH_READ) /* a cache has A's Node from before its last reboot */
#define NODES_SHOW_END (witness != NONE && (holderRebooted || hasRebooted))
#else
#define NODES_SHOW_END (witness != NONE && (holderRebooted || witnessRebooted || witness == GONE))
#endif
#ifdef NO_TICKET_BOOT
#define HAS_TICKET(r) 1
#else
#define HAS_TICKET(r) (witness != r || !witnessRebooted)
#endif
#ifdef NO_ID_CHECK
#define ANSWERS(r) (p == SENT)
#else
#define ANSWERS(r) (p == SENT && pTo == r && HAS_TICKET(r))
#endif
#ifdef NO_RETIRED_ID        /* also: a missing Pod is taken for a dead witness */
#define MAY_HAND_BACK (witness != NONE)
#else
#define MAY_HAND_BACK (witness == GONE)
#endif

inline observe(r) { printf("replica %d sees the stored renewal\n", r); seen[r] = 1; age[r] = stampAge }
inline restart(r) { printf("replica %d loses its memory\n", r); seen[r] = 0; age[r] = 0 }
inline promise(r) { printf("replica %d promises\n", r); age[r] = 0; p = ANSWERED; pTo = 0 }
inline readNodes() { printf("the Nodes show the end of a boot\n"); absent = 1 }
inline rebootWitness(r) { printf("the machine of replica %d reboots\n", r); restart(r); witnessRebooted = 1 }
inline replace(r) {         /* It dies, or erases its ID. The slot goes to a replica with a new ID. */
  printf("replica %d gets a new ID\n", r);
  restart(r);
  witnessRebooted = (witness == r -> 0 : witnessRebooted);
  witness = (witness == r -> GONE : witness);
  trusted = (trusted == r -> GONE : trusted);
  saved = (saved == r -> GONE : saved);
  pTo = (p == SENT && pTo == r -> GONE : pTo);
  wTo = (wIsBind && wTo == r -> GONE : wTo);
  lateBinds = (lateBinds & (1 << r) -> (lateBinds & ~(1 << r)) | (1 << GONE) : lateBinds)
}

/* ---- The API server ---- */

inline storeRenewal() {     /* through any replica, or directly */
  printf("Lease: renewed\n");
  written(); stamp();
#ifdef NO_KEEP_WITNESS
  witness = NONE
#endif
}
inline storeBind(to) {
  printf("Lease: witness = %d\n", to);
  witness = to; witnessRebooted = 0; written();
#ifndef NO_BIND_STAMP
  stamp()
#endif
}
inline recordHolderBoot() { /* A late bind can be from an earlier boot, so it does not do this. */
#ifdef NO_OWN_BOOT_ID       /* the Node still has the earlier boot */
  holderRebooted = hasRebooted
#else
  holderRebooted = 0
#endif
}
inline storeHandBack() {
  printf("Lease: handed back\n");
  witness = NONE; written();
#ifndef NO_HAND_BACK_STAMP
  stamp()
#endif
}
inline storeExpiry() { printf("Lease: freed\n"); owner = FREE; witness = NONE; written(); expiring = 0; stamp();
  holderRebooted = 0; witnessRebooted = 0 }
#ifdef NO_CONDITIONAL_BIND
#define BINDS 1
#else
#define BINDS wIsCurrent
#endif

/* ---- The sidecar ---- */

inline ask() { printf("A asks witness %d\n", trusted); p = SENT; pTo = trusted; pAge = 0 }
inline extend(to) { grant = (to > grant -> to : grant) }
inline takePromise() {
  printf("A receives the promise\n");
#ifdef NO_COUNT_FROM_REQUEST
  pAge = 0;
#endif
#ifdef NO_CAP
  k = E - pAge;
#else
  k = MIN(E - pAge, cap);
#endif
#ifndef NO_CONTINUITY
  k = (grant > 0 -> k : 0);
#endif
  extend(k); k = 0; endPromise()
}
inline takeWrite() {
  printf("A receives the response to its write\n");
#ifdef NO_SHORT_GRANT       /* the grant lasts as long as the Lease */
  k = (trusted != NONE -> G - wAge : E - MIN(wAge, E));
#else
  k = E - MIN(wAge, E);
#endif
  extend(k); k = 0;
#ifndef FOREVER
  cap = (G - wAge > cap -> G - wAge : cap);
#endif
  if
  :: wIsBind -> trusted = wTo; saved = wTo
  :: else -> renewed = 1; versionIsCurrent = wIsCurrent
  fi;
  endWrite()
}
inline leaveCopy() {        /* The request stays in the network, and can arrive again, at any replica. */
  if
  :: w == SENT && !wIsBind -> lateRenewal = 1
  :: w == SENT && wIsBind && BINDS -> lateBinds = lateBinds | ((1 << GONE) - 1)
  :: else
  fi
}
inline sendBind(to) {
  printf("A sends bind(%d)\n", to);
#ifndef NO_FORGET
  trusted = NONE;
#ifndef NO_FORGET_ON_DISK
  saved = NONE;
#endif
#endif
  w = SENT; wIsBind = 1; wTo = to; wIsCurrent = versionIsCurrent; renewed = 0; versionIsCurrent = 0
}
inline restartSidecar() {
  printf("A's sidecar restarts\n");
  leaveCopy(); endWrite(); endPromise(); renewed = 0; versionIsCurrent = 0; trusted = saved
}
inline rebootHolder() {     /* It can also stay off. */
  printf("A's machine reboots\n");
#ifndef NO_DISCARD_AT_BOOT
  grant = 0; saved = NONE;
#endif
#if defined(NO_FRESH_READ) || defined(NO_OWN_BOOT_ID)
  hasRebooted = 1;
#endif
  holderRebooted = 1; restartSidecar()
}
#ifdef NO_RENEW_BEFORE_BIND
#define MAY_BIND (w == IDLE)
#else
#define MAY_BIND (w == IDLE && renewed)
#endif

/* ---- Availability: fixed continuations, tried from every reachable state ---- */

inline replicasWork() {
  for (k : 0 .. N - 1) {
    if :: !seen[k] -> observe(k) :: else fi;
    if :: EXPIRED(k) -> storeExpiry() :: else fi
  }
}

/* The API server goes down. The first renewal misses the witness, so the sidecar tries its other
 * means. After that, witness and sidecar both restart in every tick. Then the API server returns. */
inline outage() {
  leaveCopy(); endWrite();
  if :: MAY_BIND -> sendBind(NONE) :: else -> w = SENT fi;
  for (n : 1 .. 3 * G) {
    restartSidecar();
    if :: trusted < N -> restart(trusted); ask(); promise(trusted); takePromise() :: else fi;
    tick();
    assert(grant > 0 || cap == 0)
  };
  if :: expiring -> storeExpiry() :: else fi;
  replicasWork();
  assert(owner == A || cap == 0)
}

/* A dies, and none of its messages arrives any more. */
inline failover(limit) {
  replicasWork();
  for (n : 1 .. limit) { tick(); replicasWork() };
  assert(owner == FREE)
}

#define REPLICA(r) \
  :: d_step { owner == A && !seen[r] -> observe(r) } \
  :: d_step { seen[r] -> restart(r) } \
  :: d_step { replace(r) } \
  :: d_step { witness == r && !witnessRebooted -> rebootWitness(r) } \
  :: d_step { ANSWERS(r) -> promise(r) } \
  :: d_step { EXPIRED(r) -> printf("replica %d sends the expiry\n", r); expiring = 1 }
#define BIND(to) \
  :: d_step { MAY_BIND -> sendBind(to) } \
  :: d_step { owner == A && (lateBinds & (1 << to)) -> storeBind(to) }

active proctype system() {
  do
  :: d_step { tick() }
  REPLICA(0) BIND(0)
  REPLICA(1) BIND(1)
#if N > 2
  REPLICA(2) BIND(2)
#endif
  BIND(NONE)
  :: d_step { owner == A && (lateBinds & (1 << GONE)) -> storeBind(GONE) }
  :: d_step { owner == A && MAY_HAND_BACK -> handingBack = 1 }
  :: d_step { handingBack -> storeHandBack() }
  :: d_step { owner == A && !absent && NODES_SHOW_END -> readNodes() }
  :: d_step { owner == A -> rebootHolder() }
  :: d_step { owner == A && expiring -> storeExpiry() }
  :: d_step { owner == A && lateRenewal -> storeRenewal() }
  :: d_step { owner == A && w == SENT && !wIsBind -> leaveCopy(); storeRenewal(); w = ANSWERED; wIsCurrent = 1 }
  :: d_step { owner == A && w == SENT && wIsBind && BINDS -> leaveCopy(); storeBind(wTo); recordHolderBoot(); w = ANSWERED }
  :: d_step { owner == A && w == SENT && wIsBind && wIsCurrent && witness == NONE ->
       printf("the replica is not eligible, and A may ask another\n");
       leaveCopy(); endWrite(); renewed = 1; versionIsCurrent = 1 }
  :: d_step { expiring || handingBack ->          /* Binds depend on the last renewal, so they outlive this. */
       printf("Lease: a waiter joins\n"); handingBack = 0;
#ifndef NO_CONDITIONAL_EXPIRY
       expiring = 0
#endif
     }

  :: d_step { p == IDLE && trusted != NONE -> ask() }
  :: d_step { p == ANSWERED -> takePromise() }
  :: d_step { p != IDLE -> endPromise() }
  :: d_step { w == IDLE -> printf("A sends a renewal\n"); w = SENT; renewed = 0; versionIsCurrent = 0 }
  :: d_step { w == ANSWERED -> takeWrite() }
  :: d_step { w != IDLE -> leaveCopy(); endWrite() }
  :: d_step { restartSidecar() }
  :: d_step { owner == FREE && grant == 0 ->      /* A acquires again, with a new token */
       printf("A acquires again\n");
       endWrite(); endPromise(); renewed = 0; lateRenewal = 0; lateBinds = 0;
#ifndef NO_FORGET_WITH_TOKEN
       trusted = NONE; saved = NONE;
#endif
       owner = A; written(); grant = E; cap = G }

  :: d_step { owner == FREE -> printf("B starts\n"); owner = B }
  :: d_step { owner == B -> owner = FREE }
  :: d_step { owner == B && grant > 0 -> printf("A and B both run\n"); overlap = 1; assert(!overlap) }

#ifdef OUTAGE
  :: d_step { trusted < N && HAS_TICKET(trusted) && grant > 0 && !renewed -> outage() }; break
#endif
#ifdef HOLDER_DIES
  :: d_step { owner == A && witness != GONE -> failover(E) }; break
#endif
#ifdef BOTH_DIE
  :: d_step { owner == A && witness == GONE -> failover(BOTH_DIE) }; break
#endif
#ifdef BOOT_ENDS
  :: d_step { owner == A && absent -> failover(E) }; break
#endif
  od
}
