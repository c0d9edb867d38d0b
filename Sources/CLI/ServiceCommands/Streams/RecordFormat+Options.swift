import MartletCLISupport
import MartletHost

extension RecordFormat {
    /// The format that `--format` or `-o` selects.
    init(template: String?, output: OutputFormat?) throws(CLIError) {
        switch (template, output) {
        case (let template?, _): self = try RecordFormat(template: template)
        case (nil, .table?): self = .table
        case (nil, .json?): self = .json
        case (nil, .yaml?): self = .yaml
        case (nil, nil): self = .value
        }
    }
}
