import FoundationEssentials
import MartletCLISupport
import MartletModel
import MartletServiceModel

extension ServiceSummary {
    static let header = ["SERVICE", "INSTANCES", "DRAINING", "DNS", "MTLS"]

    var cells: [String] {
        [name, "\(instances)", "\(draining)", dns ? "yes" : "no", mtls ? "yes" : "no"]
    }

    var value: OutputValue {
        [
            "name": .text(name), "instances": .integer(instances), "draining": .integer(draining),
            "dns": .flag(dns), "mtls": .flag(mtls),
        ]
    }
}

extension ServiceInstance {
    static let header = ["INSTANCE", "ADDRESS", "ZONE", "WEIGHT", "STATE", "LABELS"]

    var cells: [String] {
        [
            id, hostAndPort, zone.isEmpty ? "-" : zone, "\(weight)",
            draining ? "draining" : "available",
            NameList.text(labels.sorted(by: <).map { "\($0)=\($1)" }),
        ]
    }

    var value: OutputValue {
        let fields = labels.sorted(by: <).map { OutputValue.Field(name: $0, value: .text($1)) }
        return [
            "id": .text(id), "address": .text(address), "port": .integer(port), "zone": .text(zone),
            "weight": .integer(weight), "labels": .fields(fields), "draining": .flag(draining),
        ]
    }
}

extension ServiceDetails {
    var value: OutputValue {
        get throws {
            [
                "name": .text(name), "instances": .list(instances.map(\.value)),
                "policy": try policy.value, "policy_revision": .number(policyRevision),
            ]
        }
    }
}

extension ServicePolicy {
    /// The API's JSON, which `PolicyFile` reads back.
    var value: OutputValue {
        get throws {
            let encoder = JSONEncoder()
            encoder.keyEncodingStrategy = .convertToSnakeCase
            encoder.outputFormatting = .sortedKeys
            return OutputValue(try JSONValue(parsing: encoder.encode(self)))
        }
    }
}
