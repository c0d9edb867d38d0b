/// A place in a definition, whose text is built only for an error.
indirect enum Path: CustomStringConvertible {
    case root
    case field(Path, String)
    case item(Path, Int)

    subscript(name: String) -> Path { .field(self, name) }

    subscript(index: Int) -> Path { .item(self, index) }

    var description: String {
        switch self {
        case .root: ""
        case .field(.root, let name): name
        case .field(let parent, let name): "\(parent).\(name)"
        case .item(let parent, let index): "\(parent)[\(index)]"
        }
    }

    func fault(_ message: String) -> FlagFormatError { FlagFormatError(at: description, message) }
}
