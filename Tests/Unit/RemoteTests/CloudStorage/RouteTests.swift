import MartletHost
import Testing

@testable import MartletRemote

/// These tests only parse settings; none opens a connection.
struct RouteTests {
    @Test(
        arguments: [
            ("https://a.test", "", "tls.test:3128"), ("http://a.test", "", "plain.test:80"),
            ("https://localhost", "", "direct"), ("http://[::1]:1", "", "direct"),
            ("https://a.test", "*", "direct"), ("https://b.A.test", "x, a.TEST", "direct"),
            ("https://ba.test", "a.test", "tls.test"), ("https://a.test", ".a.test", "tls.test"),
            ("https://b.a.test", "*.a.test:443", "direct"),
            ("https://a.test", "a.test:80", "tls.test"),
            ("http://192.0.2.127", "192.0.2.0/25", "direct"),
            ("http://192.0.2.128", "192.0.2.0/25", "plain.test"),
            ("http://192.0.2.1", "2.1,::/0,/,:,[", "plain.test"),
            ("https://192.0.2.1", "", "IP address"),
            ("http://[2001:db8::1]", "2001:db8::/32", "direct"),
            ("http://[2001:db8::1]", "[2001:db8:0::1]:80", "direct"),
        ] as [(String, String, String)]
    )
    func proxyVariables(url: String, exclusions: String, expected: String) throws {
        let variables = [
            "HTTPS_PROXY": "http://u:p@tls.test:3128/", "http_proxy": "plain.test",
            "no_proxy": exclusions, "MARTLET_USE_PROXY": "true",
        ]
        let note = try ProxyRoute(to: url, environment: variables).note ?? "direct"
        #expect(note.contains(expected))
    }

    @Test(
        arguments: [
            ("CONTAINER_CREDENTIALS_RELATIVE_URI", "/v2/id", "http://169.254.170.2/v2/id"),
            (
                "CONTAINER_CREDENTIALS_FULL_URI", "http://[fd00:ec2::23]/v1",
                "http://[fd00:ec2::23]/v1"
            ),
            ("CONTAINER_CREDENTIALS_FULL_URI", "https://a.test/v1", "https://a.test/v1"),
            ("CONTAINER_CREDENTIALS_FULL_URI", "http://a.test/v1", nil),
            ("CONTAINER_CREDENTIALS_FULL_URI", "", nil),
            ("EC2_METADATA_SERVICE_ENDPOINT_MODE", "", "http://169.254.169.254"),
            ("EC2_METADATA_SERVICE_ENDPOINT_MODE", "IPv6", "http://[fd00:ec2::254]"),
            ("EC2_METADATA_DISABLED", "True", nil),
        ] as [(String, String, String?)]
    )
    func metadataVariables(name: String, value: String, expected: String?) {
        let service = try? MetadataService(
            name.hasPrefix("EC2") ? .instance : .container,
            environment: CloudVariables(["AWS_" + name: value])
        )
        #expect(service?.url == expected)
    }
}
