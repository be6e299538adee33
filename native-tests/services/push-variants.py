"""Images that differ from one in a registry only by what they say: variants of its configuration.

stdin: {"NAME:TAG": {"Cmd": [...], "User": "..."}, ...}; argument: URL of the registry and the repository of that one.
It shares the layer, so that a dozen is made in a second.
"""
import hashlib
import json
import sys
import urllib.request

registry, base = sys.argv[1:]
opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def ask(method, url, data=None, kind='application/octet-stream'):
    request = urllib.request.Request(url if '://' in url else registry + url, data, method=method)
    request.add_header('Content-Type', kind)
    request.add_header('Accept', 'application/vnd.docker.distribution.manifest.v2+json, application/vnd.oci.image.manifest.v1+json')
    return opener.open(request, timeout=10)


manifest = json.load(ask('GET', f'/v2/{base}/manifests/latest'))
config = json.load(ask('GET', f'/v2/{base}/blobs/{manifest["config"]["digest"]}'))

for name, changes in json.load(sys.stdin).items():
    repository, _, tag = name.partition(':')
    for layer in manifest['layers']:
        ask('POST', f'/v2/{repository}/blobs/uploads/?mount={layer["digest"]}&from={base}', b'')
    inherited = config['config'] if 'Entrypoint' not in changes else {**config['config'], 'Cmd': None}
    own = {**inherited, **changes, 'Env': config['config']['Env'] + changes.get('Env', [])}
    blob = json.dumps({**config, 'config': own}).encode()
    digest = 'sha256:' + hashlib.sha256(blob).hexdigest()
    place = ask('POST', f'/v2/{repository}/blobs/uploads/', b'').headers['Location']
    ask('PUT', f'{place}{"&" if "?" in place else "?"}digest={digest}', blob)
    ask('PUT', f'/v2/{repository}/manifests/{tag or "latest"}',
        json.dumps({**manifest, 'config': {**manifest['config'], 'digest': digest, 'size': len(blob)}}).encode(),
        manifest.get('mediaType', 'application/vnd.oci.image.manifest.v1+json'))
