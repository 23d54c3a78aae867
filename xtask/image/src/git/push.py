"""Runs git in the root sys.argv[1] as the controllers do, and prints the commit that the host has received."""

import http.server, os, ssl, subprocess, sys, threading

root = sys.argv[1]


def shell(script):
    environment = {"PATH": os.environ["PATH"], "root": root}
    subprocess.run(["sh", "-ec", script], env=environment, check=True)


def git(arguments, text=""):
    enter = ["unshare", "--root", root, "--wd=/tmp", "--setuid=65532", "--setgid=65532", "git"]
    return subprocess.check_output(enter + arguments.split(), input=text, text=True, env={"GIT_DIR": "."}).strip()


class Host(http.server.BaseHTTPRequestHandler):
    def do_GET(self):
        path, _, query = self.path.partition("?")
        request = dict(GIT_PROJECT_ROOT=os.getcwd(), GIT_HTTP_EXPORT_ALL="1", REMOTE_USER="baker", PATH_INFO=path,
                       QUERY_STRING=query, REQUEST_METHOD=self.command, GIT_PROTOCOL=self.headers.get("Git-Protocol", ""),
                       CONTENT_TYPE=self.headers.get("Content-Type", ""))
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        head, body = subprocess.check_output(["git", "http-backend"], input=body, env=request).split(b"\r\n\r\n", 1)
        self.wfile.write(b"HTTP/1.0 200 OK\r\n%s\r\nContent-Length: %d\r\n\r\n%s" % (head, len(body), body))

    do_POST = do_GET


shell("""
    git init -q -b main shop; echo rye >shop/bread; git -C shop add .
    git -C shop -c user.name=Baker -c user.email=baker@bakery.example commit -qm rye
    git clone -q --bare -c uploadpack.allowFilter=true shop shop.git
    openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=git.test -addext subjectAltName=DNS:git.test -keyout tls.key -out tls.crt
    cat tls.crt >>$root/etc/ssl/certs/ca-certificates.crt

    # What a pod has beside the image.
    echo 127.0.0.1 git.test >$root/etc/hosts
    mkdir $root/dev $root/tmp; touch $root/dev/null $root/dev/urandom
    mount --bind -o ro $root $root; mount -t tmpfs tmpfs $root/tmp
    for device in /dev/null /dev/urandom; do mount --bind $device $root$device; done

    ssh-keygen -q -t ed25519 -N '' -f key; install -o 65532 -m 600 key $root/tmp
    echo "baker@bakery.example $(cat key.pub)" >signers
""")
tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
tls.load_cert_chain("tls.crt", "tls.key")
host = http.server.HTTPServer(("127.0.0.1", 0), Host)
host.socket = tls.wrap_socket(host.socket, server_side=True)
threading.Thread(target=host.serve_forever, daemon=True).start()

git("init --quiet --bare --template=")
git(f"remote add origin https://git.test:{host.server_port}/shop.git")
git("fetch --quiet --depth=1 --no-tags --filter=blob:none origin main")
parent = git("ls-remote origin main").split()[0]
assert git(f"cat-file blob {parent}:bread") == "rye"
git("fast-import --quiet", f"commit refs/heads/new\ncommitter B <b> 0 +0000\ndata 0\nfrom {parent}\nM 644 inline bread\ndata 5\nspelt\n")
signer = "-c gpg.format=ssh -c user.name=Baker -c user.email=baker@bakery.example"
commit = git(f"{signer} commit-tree -S./key -p {parent} new^{{tree}}", "spelt")
git(f"push --no-thin origin {commit}:refs/heads/main")
shell("git -C shop.git -c gpg.ssh.allowedSignersFile=../signers log -1 --format='%G? %s'")
