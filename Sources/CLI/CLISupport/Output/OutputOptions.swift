import ArgumentParser

package enum OutputFormat: String, ExpressibleByArgument, CaseIterable {
    case table
    case json
    case yaml

    /// Also accepts `simple`, which is etcdctl's name for `table`.
    package init?(argument: String) {
        self.init(rawValue: argument == "simple" ? "table" : argument)
    }
}

/// The `-o` option.
package struct OutputOptions: ParsableArguments {
    package init() {}

    @Option(name: [.customShort("o"), .customLong("output")], help: "The output format.")
    package var format = OutputFormat.table

    /// Prints `value` as JSON or YAML, or else the message.
    package func show(_ value: OutputValue, message: String) {
        value.show(as: format) { Output.message(message) }
    }

    /// Prints `value` as JSON or YAML, or else the rows, of which the first is the header.
    package func show(_ value: OutputValue, table rows: [[String]]) {
        value.show(as: format) { Table.show(rows) }
    }

    /// Reports an intermediate step: on standard error if standard output is JSON or YAML.
    package func step(_ text: String) {
        guard format != .table else { return Output.message(text) }
        Output.log(text)
    }
}
