"""The fields of external-secrets.io/v1 that the manifests use. Any other field is an error.

No package on PyPI, Debian or conda-forge is known to have this schema, so it is written by hand. Before you add a
field, look it up in https://external-secrets.io/latest/api/spec/.
"""

from typing import Annotated, Literal

from pydantic import BaseModel, Field

from cloudcoil.resources import Resource

Name = Annotated[str, Field(max_length=253, pattern=r"^[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*$")]


class ServiceAccountReference(BaseModel):
    name: Name
    audiences: list[str] = []


class KubernetesLogin(BaseModel):
    mountPath: str
    role: str
    serviceAccountRef: ServiceAccountReference


class Login(BaseModel):
    kubernetes: KubernetesLogin


class Vault(BaseModel):
    server: str
    path: str
    version: Literal["v1", "v2"]
    auth: Login


class Provider(BaseModel):
    vault: Vault


class SecretStoreSpec(BaseModel):
    provider: Provider


class SecretStore(Resource):
    spec: SecretStoreSpec


class StoreReference(BaseModel):
    kind: Literal["SecretStore", "ClusterSecretStore"]
    name: Name


class Target(BaseModel):
    name: Name
    deletionPolicy: Literal["Delete", "Merge", "Retain"] = "Retain"


class RemoteReference(BaseModel):
    key: str
    property: str = ""


class Data(BaseModel):
    secretKey: Annotated[str, Field(max_length=253, pattern=r"^[-._a-zA-Z0-9]+$")]
    remoteRef: RemoteReference


class DataFrom(BaseModel):
    extract: RemoteReference


class ExternalSecretSpec(BaseModel):
    refreshInterval: Annotated[str, Field(pattern=r"^([0-9]+[hms])+$")]
    secretStoreRef: StoreReference
    target: Target
    data: list[Data] = []
    dataFrom: list[DataFrom] = []


class ExternalSecret(Resource):
    spec: ExternalSecretSpec
