import FoundationEssentials
import MartletOperations
import MartletServiceModel
import Testing

@testable import MartletServices

@Suite struct ValidationTests {
    @Test func addressesAreCanonical() throws {
        let zeros = { [UInt8](repeating: 0, count: $0) }
        let cases: [(given: String, text: String, bytes: [UInt8])] = [
            ("10.0.0.7", "10.0.0.7", [10, 0, 0, 7]),
            ("0:0::1", "::1", zeros(15) + [1]),
            ("FD00::", "fd00::", [0xfd] + zeros(15)),
            ("::ffff:1.2.3.4", "::ffff:1.2.3.4", zeros(10) + [255, 255, 1, 2, 3, 4]),
            (
                "1:2:3:4:5:6:7:108", "1:2:3:4:5:6:7:108",
                [0, 1, 0, 2, 0, 3, 0, 4, 0, 5, 0, 6, 0, 7, 1, 8]
            ),
        ]
        for (given, text, bytes) in cases {
            #expect(IPAddress(given)?.bytes == bytes)
            #expect(
                try Validation.validated(ServiceInstance(address: given, port: 1)).address == text
            )
        }
    }

    @Test(arguments: [
        "", "a..b", "-a", "web:80", "0x7f", "10.0.0", "10.0.0.256", "10.0.0.7:80", "[::1]",
        "fe80::1%1", "10.0.0.7\0",
        "0.0.0.0", "::",
    ])
    func anUnusableAddressIsRejected(_ address: String) {
        let error = #expect(throws: APIError.self) {
            try Validation.validated(ServiceInstance(address: address, port: 1))
        }
        #expect(error?.message.hasPrefix("address must ") == true)
    }

    @Test(arguments: [
        (#"{"protocol":"tcp","timeout_ms":1}"#, "a policy with the protocol tcp"),
        (#"{"split":[{"labels":{},"weight":0}]}"#, "split"),
        (#"{"split":[{"labels":{},"weight":1},{"labels":{},"weight":1}]}"#, "split"),
        (#"{"split":[{"labels":{},"weight":-1}]}"#, "split.0.weight"),
        (#"{"split":[{"labels":{"Version":"1"},"weight":1}]}"#, "each name in split.0.labels"),
        (#"{"split":[{"labels":{"version":"a\nb"},"weight":1}]}"#, "split.0.labels.version"),
        (#"{"routes":[{}]}"#, "routes.0"),
        (#"{"routes":[{"path_prefix":"api"}]}"#, "routes.0.path_prefix"),
        (#"{"routes":[{"path_prefix":"/","split":[]}]}"#, "routes.0.split"),
        (#"{"routes":[{"headers":{"X-A":"1"}}]}"#, "each name in routes.0.headers"),
        (#"{"routes":[{"headers":{"a":"1\r\n"}}]}"#, "routes.0.headers.a"),
        (#"{"timeout_ms":0}"#, "timeout_ms"),
        (#"{"retries":{"attempts":11,"on":["5xx"]}}"#, "retries.attempts"),
        (#"{"retries":{"attempts":1,"on":["4xx"]}}"#, "retries.on"),
        (#"{"retries":{"attempts":1,"on":[]}}"#, "retries.on"),
        (#"{"outlier_ejection":{"failure_percent":101}}"#, "outlier_ejection.failure_percent"),
        (#"{"mtls":{"allowed_callers":["a","B"]}}"#, "mtls.allowed_callers.1"),
    ])
    func anInvalidPolicyNamesItsField(_ json: String, _ field: String) throws {
        let policy = try JSON.decode(ServicePolicy.self, from: Data(json.utf8))
        let error = #expect(throws: APIError.self) { try Validation.check(policy) }
        #expect(error?.message.hasPrefix("\(field) must ") == true)
    }
}
