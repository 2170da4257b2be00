using System.CommandLine;
using System.CommandLine.Parsing;
using Mosaik.Cli.Cluster;
using Mosaik.Cli.Commands;
using Mosaik.Cli.Csv;
using Mosaik.Cli.Databases;
using Mosaik.Cli.Groups;
using Mosaik.Cli.Values;
using Mosaik.Codecs.Json;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Hosting.Settings;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Cli.Collections;

/// <summary><c>mosaik map get|set|remove|dump|watch NAME …</c> and the equivalent commands for the other collections.</summary>
/// <remarks>
/// In <c>mosaik map get</c>, "map" is the kind and "get" is the verb. A collection's id depends on its shape (its kind and its key and value
/// types) and its safety mode (quorum rule). A command first learns both from the running members, then opens a replica and runs the verb.
/// </remarks>
internal static class CollectionCommands
{
    public static readonly SecretOption Secret = new(
        "--collection-secret", "MOSAIK_COLLECTION_SECRET", SettingText.Read,
        "The collection secret, if the members use one (CollectionOptions.Secret). Default: none.");

    public static readonly TimeSpan DefaultWait = TimeSpan.FromSeconds(15);

    // Floats cannot be keys: equal numbers have several encodings, NaN equals nothing, and their order differs between implementations.
    private const string FloatType = "f64";

    private static readonly Option<string> KeyTypeOption = CreateTypeOption(
        "--key", "-k", "The type of the collection's keys. Default: the members' type, or string if they do not announce it.", "string", FloatType);

    private static readonly Option<string> ValueTypeOption = CreateTypeOption(
        "--value", "-V", "The type of the collection's values or elements. Default: the members' type, or string if they do not announce it.", "string");

    private static readonly Option<string> PriorityTypeOption = CreateTypeOption(
        "--priority", "-P", "The type of the queue's priorities. Default: the members' type, or u64 if they do not announce it.", "u64", FloatType);

    public static readonly Option<Safety?> SafetyOption = new("--safety")
    {
        HelpName = "available|majority:N[:MEMBERS]|strict:ID,ID",
        Description = "The safety mode of the collection, which must match that of its members. "
            + "N is the number of voters (Mosaik:Replicas). Default: the members' mode. --member requires it, except on this machine and with --rust-compatible.",
        CustomParser = static result => NodeOptions.ParseValue(result, result.Tokens[0].Value, SafetyText.Parse),
    };

    private static readonly Option<ulong?> CapacityOption = StreamOptions.CreateIntegerOption<ulong>(
        "--capacity",
        "The maximum number of entries in the queue, which must match the members' setting. Default: unlimited.", 1);

    public static readonly Option<TimeSpan?> WaitOption = NodeOptions.CreateTimeoutOption(
        "--wait", "The longest time to wait for a member of the collection and its data. Default: 15s.");

    private static readonly Option<bool> MemberOption = new("--member", "-m")
    {
        Description = "Joins as a full member, which votes and can create and hold the collection. "
            + "Without this option, the command needs an existing member.",
    };

    private static readonly Option<string> PrefixOption = new("--prefix")
    {
        Description = "Selects rows by key: the start of a string key, the value of the key's first member, or its leading members as a JSON array or object. "
            + "Default: all keys.",
    };

    private static readonly Option<string> IndexOption = new("--index")
    {
        HelpName = "NAME|ID",
        Description = "Reads a table of a database in the order of the index with the name or id that 'mosaik database show' prints. Default: key order.",
    };

    private static readonly Option<string> MatchOption = new("--match")
    {
        HelpName = "VALUE",
        Description = "Selects rows through --index: by the value of the index's first member, or by its leading members as a JSON array. Default: all rows.",
    };

    private static readonly Option<string> SearchOption = new("--search")
    {
        HelpName = "TEXT",
        Description = "Prints only the items whose key or value contains this text, ignoring case, JSON escapes and indentation.",
    };

    private static readonly Option<TimeSpan?> TtlOption = NodeOptions.CreateDurationOption("--ttl", "The time to live of the row. Default: the row never expires.");

    private static readonly Argument<string> Name = new("NAME") { Description = "The name of the collection." };

    private static readonly Verb Dump = new("dump", "Prints the contents of the collection.", []);
    private static readonly Verb Watch = new("watch", "Prints the contents of the collection, then each change.", []);
    private static readonly Verb Export = new("export", "Writes the contents of the collection as JSON Lines.", [])
    {
        FileArgument = ItemExport.DestinationArgument,
    };

    private static readonly Verb Import = new("import", "Adds the items of a JSON Lines file, after checking all of its lines.", [])
    {
        IsWrite = true,
        FileArgument = GroupCommands.CreateNonEmptyArgument("FILE", "A file with one JSON object per line, as 'export' writes it, or - for stdin."),
    };

    public static IEnumerable<Command> Create()
    {
        yield return Create("map", "Reads or changes a replicated map.", [KeyTypeOption, ValueTypeOption],
            new("get", "Prints the value of a key.", ["KEY"]),
            new("set", "Sets the value of a key.", ["KEY", "VALUE"]) { IsWrite = true },
            new("remove", "Removes a key.", ["KEY"]) { IsWrite = true }, Dump, Watch);
        yield return Create("table", "Reads or changes a replicated table. A table of a database is named DATABASE/TABLE.", [KeyTypeOption, ValueTypeOption],
            new("get", "Prints the value of a key, or the whole row with --json.", ["KEY"]),
            new("set", "Sets the value of a key.", ["KEY", "VALUE"]) { IsWrite = true },
            new("remove", "Removes a key.", ["KEY"]) { IsWrite = true }, Dump, Watch);
        yield return Create("set", "Reads or changes a replicated set.", [ValueTypeOption],
            new("get", "Prints an element if the set contains it; otherwise exits with code 1.", ["ELEMENT"]),
            new("add", "Adds an element.", ["ELEMENT"]) { IsWrite = true },
            new("remove", "Removes an element.", ["ELEMENT"]) { IsWrite = true }, Dump, Watch);
        yield return Create("vec", "Reads or changes a replicated list.", [ValueTypeOption],
            new("get", "Prints the element at an index.", ["INDEX"]),
            new("push", "Appends an element.", ["ELEMENT"]) { IsWrite = true },
            new("remove", "Removes the element at an index.", ["INDEX"]) { IsWrite = true }, Dump, Watch);
        yield return Create("register", "Reads or changes a single replicated value.", [ValueTypeOption],
            new("get", "Prints the value.", []), new("set", "Replaces the value.", ["VALUE"]) { IsWrite = true },
            new("clear", "Removes the value.", []) { IsWrite = true }, Watch);
        yield return Create("once", "Reads or sets a replicated write-once value.", [ValueTypeOption],
            new("get", "Prints the value.", []),
            new("set", "Sets the value, unless it is already set.", ["VALUE"]) { IsWrite = true }, Watch);
        yield return Create("queue", "Reads or changes a replicated priority queue.", [PriorityTypeOption, KeyTypeOption, ValueTypeOption, CapacityOption],
            new("get", "Prints the value of a key, or the whole entry with --json.", ["KEY"]),
            new("set", "Sets the priority and value of a key.", ["PRIORITY", "KEY", "VALUE"]) { IsWrite = true },
            new("remove", "Removes a key.", ["KEY"]) { IsWrite = true }, Dump, Watch);
    }

    private static Command Create(string kind, string description, Option[] kindOptions, params Verb[] verbs)
    {
        var command = new Command(kind, description);
        foreach (var verb in (Verb[])[.. verbs, Export, Import])
            command.Subcommands.Add(CreateVerbCommand(kind, kindOptions, verb));
        return command;
    }

    private static Command CreateVerbCommand(string kind, Option[] kindOptions, Verb verb)
    {
        Argument<string>[] arguments = [.. verb.Arguments.Select(static name => new Argument<string>(name))];
        var command = new Command(verb.Name, verb.Description) { Name };
        foreach (var argument in arguments)
            command.Arguments.Add(argument);
        if (verb.FileArgument is { } file)
            command.Arguments.Add(file);
        foreach (var option in (Option[])[NodeOptions.Network, .. kindOptions, SafetyOption, WaitOption, MemberOption])
            command.Options.Add(option);
        if (kind == "table" && verb.Name is "set" or "dump" or "export")
            command.Options.Add(verb.IsWrite ? TtlOption : PrefixOption);
        foreach (var option in kind == "table" && (verb == Dump || verb == Export) ? (Option[])[IndexOption, MatchOption] : [])
            command.Options.Add(option);
        if (kind == "table" && (verb == Export || verb == Import))
            CsvOptions.AddTo(command, verb == Export ? CsvOptions.TableExportOptions : CsvOptions.ImportOptions);
        foreach (var option in verb == Import ? ItemImport.GetOptions(isTable: kind == "table") : [])
            command.Options.Add(option);
        if (verb.StoresItem)
            command.Options.Add(ReplicaCheck.UncheckedOption);
        if (verb == Dump)
            command.Options.Add(SearchOption);
        if (verb == Export)
            command.Options.Add(StaleExport.From);
        Secret.AddTo(command);
        NodeOptions.AddTo(command);
        command.Validators.Add(result => Validate(result, kind, arguments));
        command.SetAction((parseResult, cancellation) =>
        {
            var isStaleExport = parseResult.GetValue(StaleExport.From) is not null;
            var settings = (isStaleExport ? NodeSettings.CreateForObserver(parseResult) : NodeSettings.FromCommandLine(parseResult)) with
            {
                Serves = parseResult.GetValue(MemberOption),
                StorageRules = ClusterRequirements.GetStorageRules(new CollectionOptions { Safety = parseResult.GetValue(SafetyOption) ?? Safety.Fallback }, isReader: false),
                ShowsAddress = parseResult.GetValue(MemberOption) || verb == Watch,
                InterruptedBeforeText = verb switch
                {
                    { Name: "watch" } => null, // Ctrl+C is the normal way to stop watching
                    { Name: "import" } => "the import was complete; some of the items may have been imported",
                    { IsWrite: true } => "the write was confirmed; it may or may not have been applied",
                    _ => $"the {kind} was read",
                },
            };
            return CommandContext.RunAsync(parseResult, settings, (context, token) => RunAsync(context, kind, verb, arguments, token), cancellation);
        });
        return command;
    }

    private static void Validate(CommandResult result, string kind, Argument<string>[] arguments)
    {
        var isStaleExport = result.GetResult(StaleExport.From) is not null;
        if (isStaleExport && (result.GetResult(PrefixOption) is not null || result.GetResult(MemberOption) is { Implicit: false }))
            result.AddError("--from cannot be used with --prefix or --member");
        if (result.GetResult(IndexOption) is not null && (isStaleExport || result.GetResult(PrefixOption) is not null))
            result.AddError("--index cannot be used with --from or --prefix");
        if (result.GetResult(MatchOption) is not null && result.GetResult(IndexOption) is null)
            result.AddError("--match needs --index");
        if (kind == "set" && GetArgumentType(result, "ELEMENT")?.Name == FloatType)
            result.AddError($"--value {FloatType} is not supported for the elements of a set; use an integer type or string");
        foreach (var argument in arguments)
        {
            if (result.GetResult(argument)?.Tokens is not [var token])
                continue;
            if (GetArgumentType(result, argument.Name)?.Validate(token.Value) is { } problem)
                result.AddError(problem);
        }
    }

    private static async Task<int> RunAsync(CommandContext context, string kind, Verb verb, Argument<string>[] arguments, CancellationToken cancellation)
    {
        var parseResult = context.ParseResult;
        var stderr = parseResult.InvocationConfiguration.Error;
        using var file = verb == Import
            ? await ImportFile.OpenAsync(parseResult.GetRequiredValue(verb.FileArgument!), cancellation).ConfigureAwait(false)
            : null;
        var import = file is null ? null : new ItemImport(file, parseResult);
        var name = parseResult.GetRequiredValue(Name);
        var title = $"{kind} '{name}'";
        var maxWait = parseResult.GetValue(WaitOption) ?? DefaultWait;
        var secret = GetSecret(parseResult);
        // With --from, export that member's possibly stale copy, which needs no leader.
        if (parseResult.GetValue(StaleExport.From) is not null && await TryStaleExportAsync().ConfigureAwait(false))
            return ExitCode.Success;

        // Find the members, open a local replica, and wait for its data.
        using var timeoutCancellation = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        timeoutCancellation.CancelAfter(maxWait);
        var search = CreateSearch(context, kind, secret);
        var (shape, safety) = await ResolveShapeAsync(context, search, title, maxWait, timeoutCancellation.Token, cancellation).ConfigureAwait(false);
        var path = shape.Kind is DatabaseKind ? TablePath.Parse(name) : null;
        await using var database = path is null ? null : context.Network.Collections.OpenRawDatabase(path.Database, CreateOptions(parseResult, shape, safety, secret));
        if (path is not null && database is not null)
        {
            if (!await WaitOrExportAsync(database.Schema.Handle).ConfigureAwait(false))
                return ExitCode.Success;
            await database.CatchUpAsync(cancellation).ConfigureAwait(false);

            // The members of a standalone table with the whole name may have been discovered later than those of the database.
            if (search.Find(context.Network.Discovery.Catalog) is { } standalone)
                ((shape, safety), path) = (standalone, null);
            else
                shape = GetTableShape(database, path, search);
        }

        var options = CreateOptions(parseResult, shape, safety, secret);
        var collection = new CollectionOpener(context.Network.Collections, path?.Table ?? name, options, search.QueueCapacity)
        {
            Database = path is null ? null : database,
            Prefix = parseResult.GetValue(PrefixOption),
            Index = parseResult.GetValue(IndexOption),
            Match = parseResult.GetValue(MatchOption),
            Errors = stderr,
            Lifetime = parseResult.GetValue(TtlOption) ?? RowLifetime.Unlimited,
        }.Open(shape);
        await using var readerScope = collection.Reader.ConfigureAwait(false);
        if (path is null && !await WaitOrExportAsync(collection.Reader).ConfigureAwait(false))
            return ExitCode.Success;

        // The layout is the schema of the members' types, which is needed to convert their values to and from JSON.
        var layout = await collection.Reader.GetPeerLayoutAsync().ConfigureAwait(false);
        shape.ApplyLayout(layout);
        collection.ApplyLayout(layout);

        // Run the verb.
        var printer = new CollectionPrinter(context, title, collection);
        var values = Array.ConvertAll(arguments, a => parseResult.GetRequiredValue(a));
        var replica = parseResult.GetValue(ReplicaCheck.UncheckedOption) || shape.HasOnlyBuiltInTypes
            ? null
            : new ReplicaCheck(context.Network, collection.Reader, import is null ? "nothing was written" : "nothing was imported");
        if (verb.StoresItem && replica is not null && layout is not null) // the CLI and Rust nodes describe no types, and cannot check any
            await replica.RequireReadableAsync(collection.EncodeItem(shape, values), cancellation).ConfigureAwait(false);
        if (import is not null)
            await import.RunAsync(replica, collection, shape, layout, cancellation).ConfigureAwait(false);
        else if (verb.IsWrite)
            await collection.WriteAsync(verb.Name, values, cancellation).ConfigureAwait(false);
        else if (verb == Watch)
            await printer.WatchAsync(cancellation).ConfigureAwait(false);
        else if (verb == Export)
            ItemExport.Write(parseResult, shape, layout, collection.ExportedRows, collection.Reader.State.Items.Count, cancellation);
        else if (verb == Dump)
            printer.PrintAll(context.ParseResult.GetValue(SearchOption));
        else
            printer.PrintItem(values.FirstOrDefault(""));
        return ExitCode.Success;

        Task<bool> TryStaleExportAsync() => StaleExport.TryRunAsync(context, CollectionShape.GetKind(kind), name, maxWait, cancellation);

        // Returns false if the group stayed offline, and a stale copy was exported instead.
        async Task<bool> WaitOrExportAsync(CollectionReader reader)
        {
            // Suppress the collection's warnings, which advise starting a writer when there is no leader. An export can run without a leader,
            // and prints its own warning in that case.
            if (verb == Export)
                reader.SharedInstance.Warnings.Dispose();
            try
            {
                await reader.When.Online().WaitAsync(timeoutCancellation.Token).ConfigureAwait(false);
                return true;
            }
            catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
            {
                // A collection that needs a quorum may have lost it. An export then falls back to the most complete copy on any member.
                var canExportWithoutLeader = verb == Export && safety != Safety.Available && (parseResult.GetValue(PrefixOption) ?? parseResult.GetValue(IndexOption)) is null;
                if (canExportWithoutLeader && await TryStaleExportAsync().ConfigureAwait(false))
                    return false;
                throw CreateOfflineError(title, maxWait);
            }
        }
    }

    public static ToolException CreateOfflineError(string title, TimeSpan maxWait) =>
        new($"the {title} has no leader, or its data did not arrive within {DurationText.Format(maxWait)}; run 'mosaik status' to see why, or increase --wait");

    public static CollectionSearch CreateDatabaseSearch(CommandContext context, string name, UniqueId? secret) =>
        new(context, name, CollectionShape.Database, isTypeSpecified: []) { Safety = context.ParseResult.GetValue(SafetyOption), Secret = secret };

    private static CollectionShape GetTableShape(Database database, TablePath path, CollectionSearch search)
    {
        var (table, refusal) = TableExport.FindReadable(database.ReadState().Catalog, path.Table);
        if (table is null)
            throw new ToolException(refusal);
        var shape = new CollectionShape(TableKind.Instance, [TextType.FromWireName(table.KeyType), TextType.FromWireName(table.ValueType)]);
        return search.MatchesTypes(shape)
            ? shape
            : throw new ToolException($"the table '{table.Name}' has the types {shape.Types[0].Name} and {shape.Types[1].Name}; omit --key and --value");
    }

    private static CollectionSearch CreateSearch(CommandContext context, string kind, UniqueId? secret)
    {
        var parseResult = context.ParseResult;
        var collectionKind = CollectionShape.GetKind(kind);
        // Start with the types on the command line. The value type is always last. An option is Implicit if the user has not specified it.
        var argumentNames = Array.ConvertAll(collectionKind.Roles, static role => role.ToUpperInvariant()); // for a map, KEY and VALUE
        var types = Array.ConvertAll(argumentNames, name => GetArgumentType(parseResult.CommandResult, name)!); // the parser has validated them
        var assumedShape = new CollectionShape(collectionKind, types);
        // Without --value, assume that a table's values are JSON.
        if (kind == "table" && parseResult.GetResult(ValueTypeOption) is not { Implicit: false })
            assumedShape.Types[^1] = new RawType(DatumFormat.Json().WireName!); // WireName is null only for the postcard format
        var usesQuorum = parseResult.GetValue(SafetyOption)?.Digest is not null; // only the modes with a quorum have a digest
        if (kind == "table" && parseResult.GetValue(MemberOption) && !usesQuorum)
            throw new UsageException("a table needs a quorum; with --member, pass --safety majority:N, where N is the number of replicas");

        // Types that the user has specified must match. The search takes the other types from the members.
        var isExplicit = Array.ConvertAll(argumentNames, name => parseResult.GetResult(GetTypeOption(name).Option) is { Implicit: false });
        return new CollectionSearch(context, parseResult.GetRequiredValue(Name), assumedShape, isExplicit)
        {
            Safety = parseResult.GetValue(SafetyOption),
            Secret = secret,
            QueueCapacity = parseResult.GetValue(CapacityOption) ?? ulong.MaxValue,
            Fallback = kind == "table" && TablePath.Parse(parseResult.GetRequiredValue(Name)) is { } path ? CreateDatabaseSearch(context, path.Database, secret) : null,
        };
    }

    /// <summary>
    /// Determines the collection's types and safety mode. Without <c>--member</c>, waits until an existing member is found. If no other
    /// node held the collection, a write would be lost when the command exits.
    /// </summary>
    public static async Task<(CollectionShape Shape, Safety Safety)> ResolveShapeAsync(
        CommandContext context, CollectionSearch search, string title, TimeSpan maxWait, CancellationToken timeoutCancellation, CancellationToken cancellation)
    {
        if (context.ParseResult.GetValue(MemberOption))
        {
            if (search.Fallback is not null)
                await context.ParseResult.InvocationConfiguration.Error.WriteLineAsync("warning: --member opens a standalone table; omit the option for a table of a database");
            return (search.AssumedShape, search.Safety ?? context.Network.Groups.DefaultSafety);
        }

        try
        {
            return await search.FindAsync(timeoutCancellation).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            if (context.Settings.Options.Peers.Count > 0 && context.Network.Discovery.Catalog.PeersCount == 0)
                throw await SeedDiagnostics.CreateNoPeersErrorAsync(context, maxWait, cancellation).ConfigureAwait(false);
            if (search.MismatchDescription?.StartsWith("work-queue", StringComparison.Ordinal) == true)
                throw new ToolException($"the members do not have the {title}, but a work queue of that name; use 'mosaik jobs'");
            if (search.AssumedShape.Kind is DatabaseKind || search is { Fallback: not null, MismatchDescription: null })
                throw new ToolException($"no member of the {title} was found within {DurationText.Format(maxWait)}; check the name, --peer, --safety and the collection secret");
            if (search.MismatchDescription?.StartsWith(DatabaseKind.Instance.Name, StringComparison.Ordinal) == true)
                throw new ToolException($"the members do not have the {title}, but a database of that name; use 'mosaik database show', or 'mosaik table' with DATABASE/TABLE");
            throw new ToolException(search.MismatchDescription is { } mismatch
                ? $"the members do not have the {title}, but a {mismatch}; check the command and its options (--key, --value, --safety, --capacity). "
                    + "Collections with tickets, custom Sync options or a priority comparer are not supported"
                : $"no member of the {title} was found within {DurationText.Format(maxWait)}; check --peer, "
                    + "and that the types and options (--key, --value, --safety, …) match those of the members. "
                    + (search.AssumedShape.Kind is TableKind ? "Name a table of a database as DATABASE/TABLE. " : "")
                    + "To create the collection, run 'watch --member'");
        }
    }

    public static CollectionOptions CreateOptions(ParseResult parseResult, CollectionShape shape, Safety safety, UniqueId? secret) =>
        new()
        {
            Safety = safety,
            Secret = secret,
            TypeNames = shape.WireNames,
            // Values in JSON or a custom format are passed through as bytes. Postcard is the default binary format.
            Format = JsonTranscoder.IsFormatName(shape.WireNames[^1]) ? RawBytes.Format : DatumFormat.Postcard,
            MaxCommandBytes = RaftWire.MaxCommandBytes,
            // If a temporary client became the leader, it could bootstrap a second, empty collection.
            Preference = parseResult.GetValue(MemberOption) ? LeadershipPreference.Normal : LeadershipPreference.Observer,
        };

    public static UniqueId? GetSecret(ParseResult parseResult) => Secret.ReadValue(parseResult) is { } secret ? UniqueId.From(secret) : default(UniqueId?);

    private static (Option<string> Option, string Default) GetTypeOption(string argument) => argument switch
    {
        "PRIORITY" => (PriorityTypeOption, "u64"),
        "KEY" => (KeyTypeOption, "string"),
        _ => (ValueTypeOption, "string"),
    };

    /// <summary>Returns the type of an argument, or null if the type name is unknown. The parser reports unknown type names.</summary>
    private static TextType? GetArgumentType(CommandResult result, string argument)
    {
        var (option, defaultType) = GetTypeOption(argument);
        return argument == "INDEX" ? TextType.ListIndex : TextType.Find(result.GetResult(option)?.Tokens is [var name] ? name.Value : defaultType);
    }

    private static Option<string> CreateTypeOption(string name, string alias, string description, string defaultType, params string[] excludedTypes)
    {
        var option = new Option<string>(name, alias) { Description = description, DefaultValueFactory = _ => defaultType };
        option.AcceptOnlyFromAmong([.. TextType.BuiltInNames.Except(excludedTypes, StringComparer.Ordinal)]);
        return option;
    }

    private sealed record Verb(string Name, string Description, string[] Arguments)
    {
        public bool IsWrite { get; init; }

        public bool StoresItem => Name is "set" or "add" or "push";

        public Argument<string>? FileArgument { get; init; }
    }
}
