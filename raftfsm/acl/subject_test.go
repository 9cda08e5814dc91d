package acl

import (
	"encoding/hex"
	"testing"
)

// SubjectID formats a certificate's DER subject as an x509 identity, and rejects an empty or malformed one. The
// expected names come from OpenJDK's X500Principal.getName, which ZooKeeper uses in its ACLs.
func TestASubjectIsWrittenAsZooKeeperWritesIt(t *testing.T) {
	for der, want := range map[string]string{
		"302d310b30090603550406130244453110300e060355040a13074578616d706c65310c300a06035504031303626f62":                                                                                                   `CN=bob,O=Example,C=DE`,
		"303e31133011060a0992268993f22c6401191603636f6d31173015060a0992268993f22c64011916076578616d706c65310e300c060355040313052020782020":                                                                 `CN=\ \ x\ \ ,DC=example,DC=com`,
		"305e31133011060a0992268993f22c64010113036a6f65310e300c0603550409130557656720313111300f06035504070c084dc3bc6e6368656e310f300d0603550408130642617965726e3113301106035504030c0a4ac3b6726720f09f9880": `CN=Jörg 😀,ST=Bayern,L=München,STREET=Weg 1,UID=joe`,
		"3022310a300806035504031301783114301206092a864886f70d01090116056140622e63":                                                                                                                         `1.2.840.113549.1.9.1=#16056140622e63,CN=x`,
		"3019310a30080603550403130178310b3009060355040513023132":                                                                                                                                           `2.5.4.5=#13023132,CN=x`,
		"3022310a3008060355040a1301633114300806035504031301613008060355040b130162":                                                                                                                         `CN=a+OU=b,O=c`,
		"301a310a30080603550403130179310c300a06035504111303313233":                                                                                                                                         `2.5.4.17=#1303313233,CN=y`,
		"3033310a30080603550404130153310a3008060355042a130147310a3008060355040313017a310d300b060355040c1304626f7373":                                                                                       `2.5.4.12=#1304626f7373,CN=z,2.5.4.42=#130147,2.5.4.4=#130153`,
		"30123110300e06035504030c0771756f74652273":                                                                                                                                                         `CN=quote\"s`,
		"30253123302106035504030c1a426f622c20746865203c623e3b5c2022712220613d622b632364":                                                                                                                   `CN=Bob\, the \<b\>\;\\ \"q\" a\=b\+c\#d`,
		"300e310c300a06035504030c03236578":                                                                                                                                                                 `CN=\#ex`,
		"30173115301306035504030c0c2074776f2020696e6e657220":                                                                                                                                               `CN=\ two  inner\ `,
		"300e310c300a06035504030c03202020":                                                                                                                                                                 `CN=\ \ \ `,
		"300e310c300a06035504030c03610062":                                                                                                                                                                 `CN=a\00b`,
		"30173115301306035504030c0c74616209616e640a6c696e65":                                                                                                                                               "CN=tab\tand\nline",
		"300c310a300806035504030c013d":                                                                                                                                                                     `CN=\=`,
		"300e310c300a06035504030c03c3a92c":                                                                                                                                                                 `CN=é\,`,
		"300b3109300706035504030c00":                                                                                                                                                                       `CN=`,
		"3011310f300d06035504031e06002300650078":                                                                                                                                                           `CN=\00\#\00e\00x`,
		"3011310f300d06035504031e06002000200020":                                                                                                                                                           `CN=\00 \00 \00\ `,
		"3011310f300d06035504031e06006100000062":                                                                                                                                                           `CN=\00a\00\00\00b`,
		"300d310b300906035504031e02003d":                                                                                                                                                                   `CN=\00\=`,
		"300c310a30080603550403020107":                                                                                                                                                                     `CN=#020107`,
		"300b3109300706035504031e00":                                                                                                                                                                       `CN=`,
	} {
		raw, err := hex.DecodeString(der)
		if err != nil {
			t.Fatal(err)
		}
		if id, err := SubjectID(raw); err != nil || id != (ID{X509, want}) {
			t.Errorf("SubjectID(%s) = %q, %v, want %q", der, id.Name, err, want)
		}
	}
	for _, der := range []string{"", "00", "3000", "300b3109300706035504030c", "300e310c300a06035504030c03ff6578"} {
		raw, _ := hex.DecodeString(der)
		if id, err := SubjectID(raw); err == nil {
			t.Errorf("SubjectID(%q) = %v, want an error", der, id)
		}
	}
}
