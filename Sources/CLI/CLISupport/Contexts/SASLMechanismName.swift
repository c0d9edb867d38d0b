package import ArgumentParser
package import MartletClientCore
package import MartletHost

/// A SASL mechanism for passwords, by its name in any case.
package enum SASLMechanismName: String, CaseIterable, ExpressibleByArgument {
    case plain = "PLAIN"
    case scramSHA256 = "SCRAM-SHA-256"
    case scramSHA512 = "SCRAM-SHA-512"

    package static var help: ArgumentHelp {
        ArgumentHelp(
            "How the Kafka port checks the password. (default: SCRAM-SHA-256)",
            valueName: "name"
        )
    }

    package init?(argument: String) { self.init(rawValue: argument.uppercased()) }

    package var value: BrokerSettings.PasswordMechanism {
        switch self {
        case .plain: .plain
        case .scramSHA256: .scramSHA256
        case .scramSHA512: .scramSHA512
        }
    }
}

extension Context {
    package func mechanism() throws(CLIError) -> SASLMechanismName? {
        guard let text = self[.saslMechanism] else { return nil }
        if let mechanism = SASLMechanismName(argument: text) { return mechanism }
        throw CLIError(
            failure: "unknown SASL mechanism '\(text)' in context '\(name)'",
            cause:
                "expected PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512; OAUTHBEARER needs only a token file",
            fix: "give the context another --sasl-mechanism"
        )
    }
}
