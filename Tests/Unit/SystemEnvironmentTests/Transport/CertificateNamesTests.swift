import NIOCore
import Testing

@testable import MartletSystemEnvironment

@Suite struct CertificateNamesTests {
    @Test(arguments: [
        ("n1.example", "N1.Example.", true), ("n1.example", "n2.example", false),
        ("*.example", "n1.example", true), ("*.example", "a.n1.example", false),
        ("*.example", "example", false), ("n*.example", "n1.example", true),
        ("n*.example", "m1.example", false), ("n1.*", "n1.example", false),
        ("*.0.0.1", "127.0.0.1", false), ("", "n1", false),
    ])
    func hostnames(_ pattern: String, _ host: String, _ isCovered: Bool) {
        #expect(CertificateNames(hostnames: [pattern]).covers(host) == isCovered)
    }

    @Test func addressesAreComparedByValue() throws {
        let packed = ByteBuffer(bytes: [UInt8](repeating: 0, count: 15) + [1])
        let names = CertificateNames(addresses: [
            try SocketAddress(packedIPAddress: packed, port: 0)
        ])
        #expect(names.covers("0:0::1"))
        #expect(!names.covers("::2"))
    }
}
