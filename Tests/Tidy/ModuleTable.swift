import Foundation

/// `Package.swift`'s table of modules, read as text.
struct ModuleTable {
    struct Module {
        let name: String

        /// The layer's folder in Sources.
        let layer: String
        let uses: Set<String>
        let products: Set<String>
        let hasTests: Bool
        let isSystemLibrary: Bool

        var folder: String { "Sources/\(layer)/\(name)" }
    }

    private(set) var modules: [String: Module] = [:]

    init(manifest: String) {
        let cases = manifest.matches(of: /case (\w+) = "(\w+)"/).map { ($0.1, String($0.2)) }
        let rawValues = Dictionary(uniqueKeysWithValues: cases)
        for section in manifest.components(separatedBy: "\nmodules[.").dropFirst() {
            let rows = section.components(separatedBy: "\n]")[0].components(separatedBy: " Module(")
            for row in rows.dropFirst() {
                let parts = row.components(separatedBy: "tests:")
                let name = row.components(separatedBy: "\"")[1]
                let products = Self.elements(of: "products", in: parts[0])
                modules[name] = Module(
                    name: name,
                    layer: rawValues[section.prefix(while: \.isLetter)] ?? "",
                    uses: Set(Self.elements(of: "uses", in: parts[0]).map(String.init)),
                    products: Set(products.compactMap { rawValues[$0] }),
                    hasTests: parts.count > 1,
                    isSystemLibrary: row.contains("SystemLibrary(")
                )
            }
        }
    }

    /// The names in the array that follows an argument's label.
    private static func elements(of label: String, in call: String) -> [Substring] {
        let rest = call.components(separatedBy: "\(label): [").dropFirst().first ?? ""
        return rest.prefix { $0 != "]" }.split { !$0.isLetter && !$0.isNumber }
    }

    static let current = ModuleTable(manifest: SourceFile.read("Package.swift"))

    /// The module and every module that it uses, however indirectly.
    func closure(of name: String) -> [Module] {
        var found: [String: Module] = [:]
        var open = [name]
        while let name = open.popLast() {
            guard found[name] == nil, let module = modules[name] else { continue }
            found[name] = module
            open += module.uses
        }
        return Array(found.values)
    }
}
