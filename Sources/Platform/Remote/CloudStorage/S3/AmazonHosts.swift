internal import MartletHost

/// The host names of Amazon's services in a region, by the endpoint rules of the AWS SDKs.
struct AmazonHosts {
    private struct Partition {
        let regionPrefix: String
        let name: String
        let domain: String
        let dualStackDomain: String

        init(_ regionPrefix: String, _ name: String, _ domain: String, _ dualStackDomain: String) {
            (self.regionPrefix, self.name) = (regionPrefix, name)
            (self.domain, self.dualStackDomain) = (domain, dualStackDomain)
        }

        init(of region: String) {
            self =
                AmazonHosts.partitions.first { region.hasPrefix($0.regionPrefix) }
                ?? Partition("", "aws", "amazonaws.com", "api.aws")
        }
    }

    private static let fipsVariable: String = "AWS_USE_FIPS_ENDPOINT"
    private static let partitions: [Partition] = [
        Partition("cn-", "aws-cn", "amazonaws.com.cn", "api.amazonwebservices.com.cn"),
        Partition("eusc-", "aws-eusc", "amazonaws.eu", "api.amazonwebservices.eu"),
        Partition("us-gov-", "aws-us-gov", "amazonaws.com", "api.aws"),
        Partition("us-iso-", "aws-iso", "c2s.ic.gov", "api.aws.ic.gov"),
        Partition("us-isob-", "aws-iso-b", "sc2s.sgov.gov", "api.aws.scloud"),
        Partition("eu-isoe-", "aws-iso-e", "cloud.adc-e.uk", "api.cloud-aws.adc-e.uk"),
        Partition("us-isof-", "aws-iso-f", "csp.hci.ic.gov", "api.aws.hci.ic.gov"),
    ]

    private let region: String
    private let partition: Partition
    private let usesFIPS: Bool
    private let isDualStack: Bool

    init(region: String, _ environment: CloudVariables) throws(CLIError) {
        self.region = region
        partition = Partition(of: region)
        usesFIPS = try environment.flag(Self.fipsVariable)
        isDualStack = try environment.flag("AWS_USE_DUALSTACK_ENDPOINT")
    }

    /// The name by which IAM policies know a bucket.
    static func arn(ofBucket name: String, in region: String) -> String {
        "arn:\(Partition(of: region).name):s3:::\(name)"
    }

    func s3() throws(CLIError) -> String {
        guard !usesFIPS || partition.name != "aws-cn" else {
            throw CLIError(
                failure: "\(Self.fipsVariable) cannot be applied",
                cause: "S3 has no FIPS endpoint in \(region)",
                fix: "unset it, or use a bucket in another region"
            )
        }
        let service: String = (usesFIPS ? "s3-fips" : "s3") + (isDualStack ? ".dualstack" : "")
        return "\(service).\(region).\(partition.domain)"
    }

    var sts: String {
        // GovCloud's ordinary endpoint is its FIPS endpoint.
        let hasOwnName: Bool = usesFIPS && (isDualStack || partition.name != "aws-us-gov")
        let domain: String = isDualStack ? partition.dualStackDomain : partition.domain
        return "\(hasOwnName ? "sts-fips" : "sts").\(region).\(domain)"
    }
}
