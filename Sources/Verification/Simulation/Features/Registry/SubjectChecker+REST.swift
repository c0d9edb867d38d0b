internal import HTTPTypes
internal import MartletCheckers
internal import MartletModel

extension SubjectChecker.Schema {
    /// Avro promotes each of these to the later ones.
    static let types = ["int", "long", "float", "double"]

    /// An Avro record, whose variant is a field with a default.
    var text: String {
        #"{"type":"record","name":"Order","fields":[{"name":"amount","type":"\#(Self.types[width])"},"#
            + #"{"name":"f\#(variant)","type":"null","default":null}]}"#
    }

    /// The schema in a response.
    init?(in body: JSONValue) {
        guard let text = body["schema"]?.string, let variant = Int(text.filter(\.isNumber)),
            let width = Self.types.indices.first(where: {
                Self(width: $0, variant: variant).text == text
            })
        else { return nil }
        self.init(width: width, variant: variant)
    }
}

extension SubjectChecker.Request {
    /// The request in Confluent's REST API.
    func rest(on subject: String) -> (method: HTTPRequest.Method, path: String, body: JSONValue?) {
        let versions = "/subjects/\(subject)/versions"
        return switch self {
        case .register(let schema): (.post, versions, .texts(["schema": schema.text]))
        case .delete(let version, let isPermanent):
            (.delete, "\(versions)/\(version)?permanent=\(isPermanent)", nil)
        case .setLevel(let level):
            (.put, "/config/\(subject)", .texts(["compatibility": level.rawValue]))
        case .setReadOnly(let isOn):
            (.put, "/mode/\(subject)", .texts(["mode": isOn ? "READONLY" : "READWRITE"]))
        case .readLatest: (.get, "\(versions)/latest", nil)
        case .readLevel: (.get, "/config/\(subject)?defaultToGlobal=true", nil)
        case .listVersions: (.get, "\(versions)?deleted=true&deletedAsNegative=true", nil)
        }
    }

    /// Nil if the outcome is unknown.
    func answer(in response: SimulatedHTTP.Answer) throws(Violation) -> SubjectChecker.Answer? {
        switch response.body["error_code"]?.integer ?? 0 {
        case 409: return .incompatible
        case 40401...40407: return .notFound
        case 42205: return .readOnly
        case _ where response.status >= 500 || response.status == 429: return nil
        default:
            if response.status == 200, let answer = success(response.body) { return answer }
            throw Violation(.registryLinearizability, "\(self) is answered with \(response)")
        }
    }

    private func success(_ body: JSONValue) -> SubjectChecker.Answer? {
        let version = body["version"]?.exactly(Int.self) ?? 0
        return switch self {
        case .register(let schema): .version(version, schema)
        case .delete, .setLevel, .setReadOnly: .done
        case .readLatest: SubjectChecker.Schema(in: body).map { .version(version, $0) }
        case .readLevel:
            SubjectChecker.Level(rawValue: body["compatibilityLevel"]?.string ?? "").map {
                .level($0)
            }
        case .listVersions: body.elements.map { .versions($0.compactMap { $0.exactly(Int.self) }) }
        }
    }
}
