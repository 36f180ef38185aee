"""Self-signed certificates, each of which is its own certificate authority."""

from commands import run


def self_signed(folder, *names):
    """Returns the paths of a certificate and its key, and creates them unless `folder` has them.

    `names` are subject alternative names, such as "DNS:example.test" and "IP:10.0.0.1".
    """
    certificate, key = folder / "tls.crt", folder / "tls.key"
    if not certificate.exists():
        folder.mkdir(parents=True, exist_ok=True)
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-days", "30", "-subj", "/CN=test",
            "-addext", f"subjectAltName={','.join(names)}", "-keyout", key, "-out", certificate)
    return certificate, key
