// The programs of MinIO's container image, as far as Compose files use them (docs/guides/migrating.md). Each takes its
// own name as argv[0] and returns the exit status.
#pragma once

namespace sandstore {

// `sandstore server`, or by the last part of argv[0]: minio, docker-entrypoint.sh, mc or curl.
int server_command(int argc, char** argv);

int mc_command(int argc, char** argv);    // ready, alias set and mb.
int curl_command(int argc, char** argv);  // One GET or HEAD request.

}  // namespace sandstore
