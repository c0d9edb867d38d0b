import MartletNodeRuntime
import Testing

@Suite struct CrossSiteGuardTests {
    private let plain = CrossSiteGuard(hosts: ["n1.test"])

    private func rejection(
        by check: CrossSiteGuard,
        method: String = "POST",
        host: String = "127.0.0.1:2379",
        requiresKnownHost: Bool = false,
        _ headers: [String: String] = [:]
    ) -> CrossSiteGuard.Rejection? {
        do {
            try check.check(
                method: method,
                authority: host,
                requiresKnownHost: requiresKnownHost
            ) { headers[$0] }
            return nil
        } catch {
            return error
        }
    }

    @Test func onlyNamesThatCannotBeReboundAreKnownWithoutTLS() {
        for host in ["10.0.0.1:80", "[::1]:80", "LOCALHOST", "a.localhost:1", "n1.test:8080"] {
            #expect(rejection(by: plain, host: host, requiresKnownHost: true) == nil)
        }
        let encrypted = CrossSiteGuard(isEncrypted: true)
        for host in ["localhost.evil.test", "10.0.0.1.evil.test", "evil.test:80", "xn1.test"] {
            #expect(rejection(by: plain, host: host, requiresKnownHost: true) == .unknownHost)
            #expect(rejection(by: encrypted, host: host, requiresKnownHost: true) == nil)
        }
    }

    @Test func aProgramMayUseAnyNameAndABrowserMayNot() {
        for marks in [
            ["user-agent": "curl/8"], ["accept-language": "*", "sec-fetch-mode": "cors"],
        ] {
            #expect(rejection(by: plain, method: "GET", host: "lb.test", marks) == nil)
        }
        for marks in [
            ["origin": "http://lb.test"], ["sec-fetch-site": "same-origin"],
            ["user-agent": "Mozilla/5.0 (KHTML, like Gecko) Chrome/140"],
            ["user-agent": "curl/8", "accept-language": ""],
        ] {
            #expect(rejection(by: plain, method: "GET", host: "lb.test", marks) == .unknownHost)
        }
    }

    @Test func anotherSiteMayOnlyLinkToTheNode() {
        for origin in ["null", "https://site.test", "http://127.0.0.1:3000"] {
            #expect(rejection(by: plain, ["origin": origin]) == .crossSite)
        }
        #expect(rejection(by: plain, ["origin": "http://127.0.0.1:2379"]) == nil)
        for site in ["cross-site", "same-site"] {
            let navigation = ["sec-fetch-site": site, "sec-fetch-dest": "document"]
            #expect(rejection(by: plain, navigation) == .crossSite)
            #expect(rejection(by: plain, method: "GET", navigation) == nil)
            #expect(
                rejection(by: plain, method: "GET", ["sec-fetch-site": site]) == .crossSite
            )
        }
    }
}
