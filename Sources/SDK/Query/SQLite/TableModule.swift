internal import MartletCQueryShims

/// Makes a `VirtualTable` available to SQLite as an eponymous virtual table.
final class TableModule {
    /// The size that the planner assumes for a table, so that it prefers narrowed scans.
    private static let assumedRows = 1e6
    private static let assumedLocalRows = 25.0

    /// What starting a scan costs, in rows: it is a round trip.
    private static let startCost = 100.0

    private static let operators: [Int32: Constraint.Operator] = [
        SQLITE_INDEX_CONSTRAINT_EQ: .equal, SQLITE_INDEX_CONSTRAINT_LT: .less,
        SQLITE_INDEX_CONSTRAINT_LE: .lessOrEqual, SQLITE_INDEX_CONSTRAINT_GT: .greater,
        SQLITE_INDEX_CONSTRAINT_GE: .greaterOrEqual, SQLITE_INDEX_CONSTRAINT_LIKE: .like,
        SQLITE_INDEX_CONSTRAINT_GLOB: .glob,
    ]

    private let table: any VirtualTable
    private let origins: [Origin]
    private unowned let database: Database
    private let methods = UnsafeMutablePointer<sqlite3_module>.allocate(capacity: 1)

    /// The plans that were offered to SQLite, which refers to them by index.
    private var plans: [ScanPlan] = []

    private init(_ table: any VirtualTable, _ database: Database) {
        self.table = table
        origins = table.columns.indices.map(table.origin)
        self.database = database
        var module = sqlite3_module()
        Self.addTableMethods(to: &module)
        Self.addCursorMethods(to: &module)
        methods.initialize(to: module)
    }

    deinit { methods.deallocate() }

    static func register(_ table: any VirtualTable, as name: String, in database: Database) throws {
        let module = TableModule(table, database)
        let context = database.context(for: module)
        try database.check(sqlite3_create_module(database.handle, name, module.methods, context))
    }

    /// Without a rowid, SQLite uses the primary key to drop the duplicates of an `OR`'s scans.
    private var declaration: String {
        let columns = table.columns.map {
            "\"\($0.name)\" \($0.type)\($0.isHidden ? " HIDDEN" : "")"
        }
        let key = ([0] + table.sortColumns).map { "\"\(table.columns[$0].name)\"" }
        return "CREATE TABLE x(\(columns.joined(separator: ", ")), "
            + "PRIMARY KEY(\(key.joined(separator: ", ")))) WITHOUT ROWID"
    }

    private func choosePlan(_ pointer: UnsafeMutablePointer<sqlite3_index_info>) -> Int32 {
        let request = pointer.pointee
        var plan = ScanPlan(usedColumns: request.colUsed)
        var rows = table.isRemote ? Self.assumedRows : Self.assumedLocalRows
        var arguments: Set<Constraint> = []
        for index in 0..<Int(request.nConstraint) {
            let offered = request.aConstraint[index]
            guard let comparison = Self.operators[Int32(offered.op)] else { continue }
            var constraint = Constraint(column: Int(offered.iColumn), comparison: comparison)
            let isArgument =
                comparison == .equal && (0..<table.argumentCount).contains(constraint.column)
            if isArgument { arguments.insert(constraint) }
            let collation = sqlite3_vtab_collation(pointer, Int32(index))
            constraint.ordersTimes = !isArgument && sqlite3_stricmp(collation, "BINARY") != 0
            let isOrdered = ["BINARY", TimeCollation.name, TimeCollation.clockName].contains {
                (name: String) in sqlite3_stricmp(collation, name) == 0
            }
            guard offered.usable != 0,
                isArgument ? !plan.constraints.contains(constraint) : isOrdered,
                let selectivity = isArgument ? 1 : table.selectivity(of: constraint)
            else { continue }
            plan.constraints.append(constraint)
            request.aConstraintUsage[index].argvIndex = Int32(plan.constraints.count)
            request.aConstraintUsage[index].omit = isArgument ? 1 : 0
            rows *= selectivity
        }
        guard arguments.isSubset(of: plan.constraints) else { return SQLITE_CONSTRAINT }
        if table.argumentCount > 0, !arguments.contains(where: { $0.column == 0 }) {
            // The cursor reports the missing argument, if SQLite finds no better plan.
            rows = Self.assumedRows * Self.assumedRows
        }
        let order = (0..<Int(request.nOrderBy)).map { request.aOrderBy[$0] }
        let isSorted = table.sortColumns.starts(with: order) { $0 == $1.iColumn && $1.desc == 0 }
        if !plans.contains(plan) { plans.append(plan) }
        let summary = plan.constraints.map {
            table.columns[$0.column].name + $0.comparison.rawValue
        }
        pointer.pointee.idxNum = Int32(plans.firstIndex(of: plan) ?? 0)
        pointer.pointee.idxStr = martlet_sqlite_copy(summary.joined(separator: ","))
        pointer.pointee.needToFreeIdxStr = 1
        pointer.pointee.orderByConsumed = isSorted ? 1 : 0
        pointer.pointee.estimatedRows = Int64(max(1, rows))
        pointer.pointee.estimatedCost = (table.isRemote ? Self.startCost : 0) + rows
        return SQLITE_OK
    }

    private static func addTableMethods(to methods: inout sqlite3_module) {
        methods.xConnect = { _, context, _, _, result, _ in
            let module: TableModule = object(at: context)
            let code = module.database.declareTable(module.declaration)
            guard code == SQLITE_OK, let context else { return code }
            let table = UnsafeMutablePointer<martlet_sqlite_table>.allocate(capacity: 1)
            table.initialize(to: martlet_sqlite_table(base: sqlite3_vtab(), object: context))
            result?.pointee = table.pointer(to: \.base)
            module.database.tables[UInt(bitPattern: table)] = module.table
            return SQLITE_OK
        }
        methods.xDisconnect = { table in
            table?.deallocate()
            return SQLITE_OK
        }
        methods.xBestIndex = { table, request in
            request.map(TableModule.owner(of: table).choosePlan) ?? SQLITE_MISUSE
        }
    }

    private static func addCursorMethods(to methods: inout sqlite3_module) {
        methods.xOpen = { table, result in
            let scan = Unmanaged.passRetained(Scan(TableModule.owner(of: table))).toOpaque()
            let cursor = UnsafeMutablePointer<martlet_sqlite_cursor>.allocate(capacity: 1)
            cursor.initialize(to: martlet_sqlite_cursor(base: sqlite3_vtab_cursor(), object: scan))
            result?.pointee = cursor.pointer(to: \.base)
            return SQLITE_OK
        }
        methods.xClose = { cursor in
            Unmanaged.passUnretained(Scan.at(cursor)).release()
            cursor?.deallocate()
            return SQLITE_OK
        }
        methods.xFilter = { cursor, plan, _, count, arguments in
            let scan = Scan.at(cursor)
            let values = (0..<Int(count)).map { SQLValue(arguments?[$0]) }
            return scan.run { try $0.start(scan.module.plans[Int(plan)], values: values) }
        }
        methods.xNext = { Scan.at($0).run { try $0.advance() } }
        methods.xEof = { Scan.at($0).cursor.isAtEnd ? 1 : 0 }
        methods.xColumn = { cursor, context, column in
            let scan = Scan.at(cursor)
            return scan.run {
                let value = try $0.value(ofColumn: Int(column))
                let origin = scan.module.origins[Int(column)]
                if origin.isData { scan.module.table.session.types.note(value, from: origin) }
                SQLResult(value: value, isJSON: $0.isJSON(column: Int(column))).setAsResult(
                    of: context
                )
            }
        }
    }

    private static func owner(of table: UnsafeRawPointer?) -> TableModule {
        object(at: table?.load(as: martlet_sqlite_table.self).object)
    }

    /// An open cursor.
    private final class Scan {
        let module: TableModule
        let cursor: any TableCursor

        init(_ module: TableModule) {
            self.module = module
            cursor = module.table.makeCursor()
        }

        static func at(_ cursor: UnsafeRawPointer?) -> Scan {
            object(at: cursor?.load(as: martlet_sqlite_cursor.self).object)
        }

        func run(_ body: (any TableCursor) throws -> Void) -> Int32 {
            module.database.resultCode { try body(cursor) }
        }
    }
}
