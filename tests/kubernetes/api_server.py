"""As much of a Kubernetes API server as `helm template --dry-run=server` needs to look objects up."""
import http.server
import json
import threading

KINDS = {"v1": ["Secret", "ConfigMap", "Service", "Pod", "PersistentVolumeClaim", "ServiceAccount"],
         "apps/v1": ["StatefulSet"], "batch/v1": ["Job", "CronJob"], "policy/v1": ["PodDisruptionBudget"]}
DISCOVERY = {
    "/version": {"major": "1", "minor": "34", "gitVersion": "v1.34.0"},
    "/api": {"versions": ["v1"]},
    "/apis": {"groups": [{"name": group.split("/")[0], "versions": [{"groupVersion": group, "version": "v1"}]}
                         for group in KINDS if group != "v1"]},
    **{"/api/v1" if group == "v1" else f"/apis/{group}": {"groupVersion": group, "resources": [
        {"name": f"{kind.lower()}s", "kind": kind, "namespaced": True, "verbs": ["get", "list"]} for kind in kinds]}
       for group, kinds in KINDS.items()}}


class Handler(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        path = self.path.split("?")[0]
        found = DISCOVERY.get(path)
        if path.endswith("/services"):
            found = {"apiVersion": "v1", "kind": "ServiceList", "items": []}
        for each in self.server.objects:
            if path.endswith(f"/{each['kind'].lower()}s/{each['metadata']['name']}"):
                found = each
        self.send_response(200 if found else 404)
        self.send_header("content-type", "application/json")
        self.end_headers()
        self.wfile.write(json.dumps(found or {"apiVersion": "v1", "kind": "Status", "status": "Failure",
                                              "reason": "NotFound", "code": 404}).encode())

    def log_message(self, *_):
        pass


class ApiServer(http.server.ThreadingHTTPServer):
    """Serves `objects` on loopback until it is closed. `flags` point Helm at it, and at no other cluster."""

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.objects = []
        self.flags = ["--dry-run=server", "--disable-openapi-validation", "--kubeconfig=/dev/null",
                      f"--kube-apiserver=http://127.0.0.1:{self.server_port}"]
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def close(self):
        self.shutdown()
        self.server_close()
