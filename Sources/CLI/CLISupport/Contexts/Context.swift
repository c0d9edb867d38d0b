import MartletHost

/// The saved connection settings of one cluster.
package struct Context: Equatable {
    /// The keys of the contexts file, in the order in which they are written.
    package enum Field: String, CaseIterable {
        case endpoints
        case etcdEndpoints = "etcd-endpoints"
        case kafkaEndpoints = "kafka-endpoints"
        case httpEndpoints = "http-endpoints"
        case cacert, cert, key, user
        case passwordFile = "password-file"
        case tokenFile = "token-file"
        case saslMechanism = "sasl-mechanism"
        case keyspace

        /// A list is held as comma-separated text, as on the command line.
        var isList: Bool {
            self == .endpoints || Service.allCases.contains { $0.contextField == self }
        }
        package var isPath: Bool {
            [.cacert, .cert, .key, .passwordFile, .tokenFile].contains(self)
        }
    }

    package var name: String
    private var values: [Field: String] = [:]

    package init(name: String) { self.name = name }

    /// Assigning empty text removes the field.
    package subscript(field: Field) -> String? {
        get { values[field] }
        set { values[field] = newValue?.isEmpty == false ? newValue : nil }
    }

    /// A copy to show, without any secret that the file has in a name or an address.
    package var redacted: Context {
        var copy = self
        for (field, text) in values {
            copy[field] = field == .user ? Redaction.user(text) : Redaction.location(text)
        }
        return copy
    }

    /// The fields that are set.
    package var fields: [OutputValue.Field] {
        Field.allCases.compactMap { field in
            self[field].map { text in
                let list = OutputValue.list(EndpointList.split(text).map { .text($0) })
                return OutputValue.Field(
                    name: field.rawValue,
                    value: field.isList ? list : .text(text)
                )
            }
        }
    }
}
