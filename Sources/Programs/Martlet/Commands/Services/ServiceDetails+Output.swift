import FoundationEssentials
import MartletJSON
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
            return Self.value(
                of: try JSONDecoder().decode(JSONValue.self, from: encoder.encode(self))
            )
        }
    }

    private static func value(of json: JSONValue) -> OutputValue {
        switch json {
        case .null: .null
        case .flag(let flag): .flag(flag)
        case .integer(let number): .number(number)
        case .number(let number): .decimal(number)
        case .text(let text): .text(text)
        case .list(let items): .list(items.map(value(of:)))
        case .object(let fields):
            .fields(fields.sorted { $0.key < $1.key }.map { .init(name: $0, value: value(of: $1)) })
        }
    }
}
