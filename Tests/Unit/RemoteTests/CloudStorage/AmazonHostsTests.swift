import MartletHost
import Testing

@testable import MartletRemote

/// The expected names are those of botocore's endpoint rules.
@Suite struct AmazonHostsTests {
    private func hosts(
        _ region: String,
        fips: String = "",
        dualStack: String = ""
    ) throws -> [String] {
        let variables: CloudVariables = CloudVariables([
            "AWS_REGION": region, "AWS_USE_FIPS_ENDPOINT": fips,
            "AWS_USE_DUALSTACK_ENDPOINT": dualStack, "AWS_WEB_IDENTITY_TOKEN_FILE": "token",
            "AWS_ROLE_ARN": "role",
        ])
        let s3: String = try BucketConfiguration(bucket("a.b"), environment: variables).host
        let sts: String = try #require(try WebIdentity(variables, region: region)).url
        return [s3, String(sts.dropFirst("https://".count).dropLast())]
    }

    @Test(arguments: [
        ("eu-west-1", "amazonaws.com", "api.aws"),
        ("us-gov-west-1", "amazonaws.com", "api.aws"),
        ("cn-north-1", "amazonaws.com.cn", "api.amazonwebservices.com.cn"),
        ("eusc-de-east-1", "amazonaws.eu", "api.amazonwebservices.eu"),
        ("us-iso-east-1", "c2s.ic.gov", "api.aws.ic.gov"),
        ("us-isob-east-1", "sc2s.sgov.gov", "api.aws.scloud"),
        ("eu-isoe-west-1", "cloud.adc-e.uk", "api.cloud-aws.adc-e.uk"),
        ("us-isof-south-1", "csp.hci.ic.gov", "api.aws.hci.ic.gov"),
    ])
    func eachPartitionHasItsDomains(region: String, domain: String, dual: String) throws {
        #expect(try hosts(region) == ["s3.\(region).\(domain)", "sts.\(region).\(domain)"])
        #expect(
            try hosts(region, fips: "false", dualStack: "True")
                == ["s3.dualstack.\(region).\(domain)", "sts.\(region).\(dual)"]
        )
    }

    @Test func fipsEndpointsAreUsedOrRefused() throws {
        #expect(
            try hosts("us-east-2", fips: "true")
                == ["s3-fips.us-east-2.amazonaws.com", "sts-fips.us-east-2.amazonaws.com"]
        )
        #expect(
            try hosts("us-gov-west-1", fips: "true")
                == ["s3-fips.us-gov-west-1.amazonaws.com", "sts.us-gov-west-1.amazonaws.com"]
        )
        #expect(
            try hosts("us-gov-west-1", fips: "true", dualStack: "true") == [
                "s3-fips.dualstack.us-gov-west-1.amazonaws.com", "sts-fips.us-gov-west-1.api.aws",
            ]
        )
        #expect(throws: CLIError.self) { try hosts("cn-north-1", fips: "true") }
        #expect(throws: CLIError.self) { try hosts("us-east-2", fips: "yes") }
    }

    @Test func aNamedEndpointTakesPrecedence() throws {
        let configuration = try BucketConfiguration(
            bucket("abc", at: "https://s3.test"),
            environment: CloudVariables(["AWS_USE_FIPS_ENDPOINT": "true"])
        )
        #expect(configuration.host == "s3.test")
    }
}
