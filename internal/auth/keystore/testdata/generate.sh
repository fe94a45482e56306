#!/bin/sh
# Regenerates the fixtures: one CA and one client key, as OpenSSL and keytool write them.
set -eu
cd "$(dirname "$0")"
rm -f ./*.jks ./*.p12 ./*.jceks

request() { openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500 "$@"; }
request -subj /CN=ca -keyout ca.key -out ca.pem
request -subj /CN=client -keyout client.key -out client.pem -CA ca.pem -CAkey ca.key
rm ca.key
openssl x509 -in ca.pem -outform DER -out ca.der

pkcs8() { openssl pkcs8 -topk8 -in client.key -passout pass:key-secret -provider default -provider legacy "$@"; }
pkcs8 -nocrypt -outform DER -out plain.pk8
pkcs8 -v1 PBE-MD5-DES -outform DER -out md5-des.pk8
pkcs8 -v1 PBE-SHA1-3DES -out sha1-3des.key
pkcs8 -v2 aes-256-cbc -out aes256-sha256.key
pkcs8 -v2 aes-128-cbc -v2prf hmacWithSHA512 -out aes128-sha512.key
pkcs8 -v2 des3 -v2prf hmacWithSHA1 -out des3-sha1.key
pkcs8 -scrypt -out scrypt.key
openssl ec -in client.key -aes256 -passout pass:key-secret -out traditional.key

pkcs12() { openssl pkcs12 -export -name client -inkey client.key -in client.pem -certfile ca.pem -passout pass:store-secret "$@"; }
pkcs12 -out openssl.p12
pkcs12 -legacy -out legacy.p12

convert() { keytool -importkeystore -srckeystore openssl.p12 -srcstorepass store-secret -srcalias client -deststorepass store-secret "$@"; }
convert -deststoretype JKS -destkeystore client.jks -destkeypass key-secret
convert -deststoretype JCEKS -destkeystore client.jceks

trust() { keytool -importcert -noprompt -alias ca -file ca.pem -storepass store-secret "$@"; }
trust -storetype JKS -keystore trust.jks
trust -storetype PKCS12 -keystore trust.p12
cp openssl.p12 combined.p12
trust -keystore combined.p12
