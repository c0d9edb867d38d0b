import ArgumentParser
import MartletModel
import MartletPKI

@testable import MartletClusterCommands
@testable import MartletServiceCommands

/// The files that users give to commands.
extension FuzzTarget {
    static let fileTargets = [
        FuzzTarget("csv", samples: { csvSamples }, csv),
        FuzzTarget("client-properties", samples: { [propertiesSample] }) { input, run in
            let file = try? PropertiesFile(input.array, path: "file")
            run.expect(file?.entries[""] == nil, "a property has no name")
        },
        // The project has no encoder for these lists, so the sample is only in the corpus.
        FuzzTarget("revocation-list", samples: { [] }) { input, run in
            guard (try? RevocationList(der: input.array)) != nil else { return }
            let truncated = try? RevocationList(der: input.array.dropLast())
            run.expect(truncated == nil, "a truncated list was accepted")
        },
    ]

    private static let csvSamples: [ByteSlice] = [
        "k,n\n\"a \"\"b\"\"\",1.5\nc,-2e3\n", "sep=;\r\nk;n\r\na;1.234,5\r\nTotal;3\r\n",
    ]

    private static let propertiesSample: ByteSlice =
        "# c\na.b: x \\\n  y\\u00e9\\n\nsasl.password=p\\\n"

    private static func csv(_ input: ByteSlice, _ run: FuzzRun) {
        let numbers = ["--key-column=k", "--number-column=n", "--footer-rows=1"]
        guard let options = try? CSVOptions.parse(input.count.isMultiple(of: 2) ? [] : numbers)
        else {
            return run.expect(false, "the options are invalid")
        }
        guard var table = try? CSVTable(input.array, options, keepsSpaces: false) else { return }
        do {
            while try table.next() != nil {}
        } catch {
            run.expect(false, "a row was rejected after all had been checked")
        }
    }
}
