"""Single nodes of MinIO, Garage and SeaweedFS on loopback, as destinations of backups."""
import os
import subprocess

from s3_kit import S3

# isort: split
from harness import free_port, run, wait_until

KEY, SECRET = "GK" + "1" * 24, "2" * 64  # The form that Garage requires.
START_TIMEOUT_S = 90


def start_minio(program, folder, port, begin):
    begin([program, "server", f"--address=127.0.0.1:{port}", f"{folder}/minio"], MINIO_ROOT_USER=KEY,
          MINIO_ROOT_PASSWORD=SECRET, MINIO_UPDATE="off", MINIO_CALLHOME_ENABLE="off", MINIO_BROWSER="off")


def start_garage(program, folder, port, begin):
    rpc = f"127.0.0.1:{free_port()}"
    (folder / "garage.toml").write_text(
        f'metadata_dir = "{folder}/meta"\ndata_dir = "{folder}/data"\ndb_engine = "sqlite"\nreplication_factor = 1\n'
        f'rpc_bind_addr = "{rpc}"\nrpc_public_addr = "{rpc}"\nrpc_secret = "{SECRET}"\n'
        f'[s3_api]\ns3_region = "us-east-1"\napi_bind_addr = "127.0.0.1:{port}"\n')
    garage = [program, "-c", f"{folder}/garage.toml"]
    begin([*garage, "server"])
    wait_until("Garage runs", lambda: run([*garage, "status"]).returncode == 0)
    node = subprocess.check_output([*garage, "node", "id", "-q"], text=True)[:16]
    for words in (f"layout assign -z a -c 1G {node}", "layout apply --version 1", f"key import --yes {KEY} {SECRET}",
                  f"key allow --create-bucket {KEY}"):
        subprocess.run([*garage, *words.split()], check=True, capture_output=True)


def start_seaweedfs(program, folder, port, begin):
    ports = [f"-{role}.port{kind}={free_port()}" for role in ("master", "volume", "filer") for kind in ("", ".grpc")]
    begin([program, "-logtostderr", "server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", f"-dir={folder}", *ports,
           "-master.telemetry=false", "-master.peers=none", "-master.volumeSizeLimitMB=64", "-volume.max=100", "-filer",
           f"-filer.localSocket={folder}/filer.sock", "-s3", f"-s3.port={port}", f"-s3.port.grpc={free_port()}",
           "-s3.port.iceberg=0", f"-s3.localSocket={folder}/s3.sock"],
          AWS_ACCESS_KEY_ID=KEY, AWS_SECRET_ACCESS_KEY=SECRET)


def start(program, folder, begin):
    """Returns the S3 port. begin(command, environment) starts a process, and must see to its end."""
    def begin_with(command, **variables):
        begin(command, {"HOME": str(folder), "AWS_EC2_METADATA_DISABLED": "true", **variables})
    port = free_port()
    starters = {"minio": start_minio, "garage": start_garage, "weed": start_seaweedfs}
    starters[os.path.basename(program)](program, folder, port, begin_with)
    wait_until(f"{program} serves S3", lambda: S3(port, KEY, SECRET).ask("GET", "").status == 200, START_TIMEOUT_S)
    return port
