"""Certificates as other tools make them."""
import os
import subprocess

CA = ("basicConstraints=critical,CA:TRUE", "keyUsage=keyCertSign,cRLSign")


def issue(prefix, name, *extensions, by=None, key="ec", days=90):
    """Writes PREFIX.crt and PREFIX.key, signed by the files with the prefix `by`, or else by itself."""
    os.makedirs(os.path.dirname(prefix), exist_ok=True)
    subprocess.run(["openssl", "req", "-x509", "-config", "/dev/null", "-nodes", "-days", str(days), "-newkey", key,
                    *(["-pkeyopt", "ec_paramgen_curve:P-256"] if key == "ec" else []), "-subj", f"/CN={name}",
                    "-keyout", f"{prefix}.key", "-out", f"{prefix}.crt",
                    *(["-CA", f"{by}.crt", "-CAkey", f"{by}.key"] if by else []),
                    *(word for extension in extensions for word in ("-addext", extension))],
                   check=True, capture_output=True)
    return prefix


def intermediate_ca(folder):
    """Writes company.crt, and ca.crt signed by it, with their keys."""
    return issue(f"{folder}/ca", "cluster", *CA, by=issue(f"{folder}/company", "company", *CA))
