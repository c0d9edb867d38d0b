package import ArgumentParser
import MartletController
import MartletHost

/// The values of a repeatable option, each of which may be a comma-separated list.
package enum NameList {
    /// Returns the names in order and without repetitions.
    ///
    /// An empty name is an error, so that an unset shell variable cannot widen or clear a rule.
    package static func parse(
        _ values: [String],
        option: String
    ) throws(ValidationError) -> [String] {
        let names = values.flatMap(split)
        guard !names.contains("") else {
            throw ValidationError("Invalid \(option): expected names separated by commas.")
        }
        var seen: Set<ExactName> = []
        return names.filter { seen.insert(ExactName($0)).inserted }
    }

    /// Returns user names, without Kafka's prefix `User:`.
    ///
    /// They are not split, because a user's name may contain commas.
    package static func users(
        _ values: [String],
        option: String
    ) throws(ValidationError) -> [String] {
        let names = values.map(ACLPrincipal.shortened)
        guard !names.contains("") else { throw ValidationError("\(option) must not be empty.") }
        if let list = names.first(where: { $0.contains(",") && !$0.contains("=") }) {
            Output.warn("'\(Redaction.user(list))' is one user; repeat \(option) to name several")
        }
        var seen: Set<ExactName> = []
        return names.filter { seen.insert(ExactName($0)).inserted }
    }

    /// Splits at commas, and drops the spaces around each name.
    package static func split(_ list: String) -> [String] {
        list.split(separator: ",", omittingEmptySubsequences: false).map {
            $0.split(separator: " ").joined(separator: " ")
        }
    }

    /// Joins names for a table cell.
    package static func text(_ names: [String], ifEmpty placeholder: String = "-") -> String {
        names.isEmpty ? placeholder : names.joined(separator: ",")
    }
}
