using System.CommandLine;
using System.CommandLine.Parsing;
using Mosaik.Cli.Cluster;
using Mosaik.Cli.Commands;
using Mosaik.Cli.Groups;
using Mosaik.Cli.Values;
using Mosaik.Codecs.Json;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Hosting.Settings;
using Mosaik.Primitives;

namespace Mosaik.Cli.Collections;

/// <summary><c>mosaik map get|set|remove|dump|watch NAME …</c> and the equivalent commands for the other collections.</summary>
internal static class CollectionCommands
{
    public static readonly SecretOption Secret = new(
        "--collection-secret", "MOSAIK_COLLECTION_SECRET", SettingText.Read,
        "The collection secret, if the members use one (CollectionOptions.Secret). Default: none.");

    // Floats cannot be keys: equal numbers have several encodings, NaN equals nothing, and their order differs between implementations.
    private const string FloatType = "f64";

    private static readonly Option<string> Key = TypeOption(
        "--key", "-k", "The type of the collection's keys. Default: the members' type, or string if they do not announce it.", "string", FloatType);

    private static readonly Option<string> Value = TypeOption(
        "--value", "-V", "The type of the collection's values or elements. Default: the members' type, or string if they do not announce it.", "string");

    private static readonly Option<string> Priority = TypeOption(
        "--priority", "-P", "The type of the queue's priorities. Default: the members' type, or u64 if they do not announce it.", "u64", FloatType);

    private static readonly Option<Safety?> SafetyOption = new("--safety")
    {
        HelpName = "available|majority:N[:MEMBERS]|strict:ID,ID",
        Description = "The safety mode of the collection, which must match that of its members. "
            + "N is the number of voters (Mosaik:Replicas). Default: the members' mode, or available with --member.",
        CustomParser = ParseSafety,
    };

    private static readonly Option<ulong?> Capacity = StreamOptions.Number<ulong>(
        "--capacity",
        "The maximum number of entries in the queue, which must match the members' setting. Default: unlimited.", 1);

    private static readonly Option<TimeSpan?> Wait = NodeOptions.Timer(
        "--wait", "The longest time to wait for a member of the collection and its data. Default: 15s.");

    private static readonly Option<bool> Member = new("--member", "-m")
    {
        Description = "Joins as a full member, which votes and can create and hold the collection. "
            + "Without this option, the command needs an existing member.",
    };

    private static readonly Option<string> Prefix = new("--prefix")
    {
        Description = "Selects the string keys that start with this text, or the tuple and record keys whose first member is this text. Default: all keys.",
    };

    private static readonly Option<TimeSpan?> Ttl = NodeOptions.Duration("--ttl", "The time to live of the row. Default: the row never expires.");

    private static readonly Argument<string> Name = new("NAME") { Description = "The name of the collection." };

    private static readonly Verb Dump = new("dump", "Prints the contents of the collection.", []);
    private static readonly Verb Watch = new("watch", "Prints the contents of the collection, then each change.", []);
    private static readonly Verb Export = new("export", "Writes the contents of the collection as JSON Lines.", []) { File = ItemExport.Target };

    private static readonly Verb Import = new("import", "Adds the items of a JSON Lines file, after checking all of its lines.", [])
    {
        Writes = true,
        File = GroupCommands.NonEmptyArgument("FILE", "A file with one JSON object per line, as 'export' writes it, or - for stdin."),
    };

    public static IEnumerable<Command> Create()
    {
        yield return Create("map", "Reads or changes a replicated map.", [Key, Value],
            new("get", "Prints the value of a key.", ["KEY"]),
            new("set", "Sets the value of a key.", ["KEY", "VALUE"]) { Writes = true },
            new("remove", "Removes a key.", ["KEY"]) { Writes = true }, Dump, Watch);
        yield return Create("table", "Reads or changes a replicated table.", [Key, Value],
            new("get", "Prints the value of a key, or the whole row with --json.", ["KEY"]),
            new("set", "Sets the value of a key.", ["KEY", "VALUE"]) { Writes = true },
            new("remove", "Removes a key.", ["KEY"]) { Writes = true }, Dump, Watch);
        yield return Create("set", "Reads or changes a replicated set.", [Value],
            new("get", "Prints an element if the set contains it; otherwise exits with code 1.", ["ELEMENT"]),
            new("add", "Adds an element.", ["ELEMENT"]) { Writes = true },
            new("remove", "Removes an element.", ["ELEMENT"]) { Writes = true }, Dump, Watch);
        yield return Create("vec", "Reads or changes a replicated list.", [Value],
            new("get", "Prints the element at an index.", ["INDEX"]),
            new("push", "Appends an element.", ["ELEMENT"]) { Writes = true },
            new("remove", "Removes the element at an index.", ["INDEX"]) { Writes = true }, Dump, Watch);
        yield return Create("register", "Reads or changes a single replicated value.", [Value],
            new("get", "Prints the value.", []), new("set", "Replaces the value.", ["VALUE"]) { Writes = true },
            new("clear", "Removes the value.", []) { Writes = true }, Watch);
        yield return Create("once", "Reads or sets a replicated write-once value.", [Value],
            new("get", "Prints the value.", []),
            new("set", "Sets the value, unless it is already set.", ["VALUE"]) { Writes = true }, Watch);
        yield return Create("queue", "Reads or changes a replicated priority queue.", [Priority, Key, Value, Capacity],
            new("get", "Prints the value of a key, or the whole entry with --json.", ["KEY"]),
            new("set", "Sets the priority and value of a key.", ["PRIORITY", "KEY", "VALUE"]) { Writes = true },
            new("remove", "Removes a key.", ["KEY"]) { Writes = true }, Dump, Watch);
    }

    private static Command Create(string kind, string description, Option[] kindOptions, params Verb[] verbs)
    {
        var command = new Command(kind, description);
        foreach (var verb in (Verb[])[.. verbs, Export, Import])
            command.Subcommands.Add(Create(kind, kindOptions, verb));
        return command;
    }

    private static Command Create(string kind, Option[] kindOptions, Verb verb)
    {
        Argument<string>[] arguments = [.. verb.Arguments.Select(static name => new Argument<string>(name))];
        var command = new Command(verb.Name, verb.Description) { Name };
        foreach (var argument in arguments)
            command.Arguments.Add(argument);
        if (verb.File is { } file)
            command.Arguments.Add(file);
        foreach (var option in (Option[])[NodeOptions.Network, .. kindOptions, SafetyOption, Wait, Member])
            command.Options.Add(option);
        if (kind == "table" && verb.Name is "set" or "dump" or "export")
            command.Options.Add(verb.Writes ? Ttl : Prefix);
        if (verb == Export)
            command.Options.Add(StaleExport.From);
        Secret.AddTo(command);
        NodeOptions.AddTo(command);
        command.Validators.Add(result =>
        {
            if (result.GetResult(StaleExport.From) is not null && (result.GetResult(Prefix) is not null || result.GetResult(Member) is { Implicit: false }))
                result.AddError("--from cannot be used with --prefix or --member");
            if (kind == "set" && TypeOf(result, "ELEMENT")?.Name == FloatType)
                result.AddError(
                    $"--value {FloatType} is not supported for the elements of a set; use an integer type or string");
            foreach (var argument in arguments)
            {
                if (result.GetResult(argument)?.Tokens is [var token] && TypeOf(result, argument.Name)?.Validate(token.Value) is { } problem)
                    result.AddError(problem);
            }
        });
        command.SetAction((parsed, cancellation) =>
        {
            var settings = (parsed.GetValue(StaleExport.From) is null ? NodeSettings.Of(parsed) : NodeSettings.ForObserver(parsed)) with
            {
                ShowsAddress = parsed.GetValue(Member) || verb == Watch,
                Goal = verb == Watch ? null
                    : verb == Import ? "the import was complete; some of the items may have been imported"
                    : verb.Writes ? "the write was confirmed; it may or may not have been applied"
                    : $"the {kind} was read",
            };
            return Node.RunAsync(parsed, settings, (node, token) => RunAsync(node, kind, verb, arguments, token), cancellation);
        });
        return command;
    }

    private static async Task<int> RunAsync(Node node, string kind, Verb verb, Argument<string>[] arguments, CancellationToken cancellation)
    {
        var (parsed, errors) = (node.Parsed, node.Parsed.InvocationConfiguration.Error);
        using var file = verb == Import ? await ImportFile.OpenAsync(parsed.GetRequiredValue(verb.File!), cancellation).ConfigureAwait(false) : null;
        var import = file is null ? null : new ItemImport(file, errors);
        var title = $"{kind} '{parsed.GetRequiredValue(Name)}'";
        var wait = parsed.GetValue(Wait) ?? TimeSpan.FromSeconds(15);
        var secret = SecretOf(parsed);
        if (parsed.GetValue(StaleExport.From) is not null && await StaleExport.TryRunAsync(node, CollectionShape.KindOf(kind), parsed.GetRequiredValue(Name), wait, cancellation).ConfigureAwait(false))
            return ExitCode.Success;
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        timeout.CancelAfter(wait);
        var (shape, safety) = await FindAsync(node, kind, title, secret, wait, timeout.Token, cancellation).ConfigureAwait(false);
        var collection = Open(node, shape, safety, secret);
        await using var open = collection.Reader.ConfigureAwait(false);

        // Suppress the collection's warnings, which advise starting a writer when there is no leader. An export can run without a leader,
        // and prints its own warning in that case.
        if (verb == Export)
            collection.Reader.Shared.Warnings.Dispose();
        try
        {
            await collection.Reader.When.Online().WaitAsync(timeout.Token).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            if (verb == Export && safety != Safety.Available && parsed.GetValue(Prefix) is null
                && await StaleExport.TryRunAsync(node, CollectionShape.KindOf(kind), parsed.GetRequiredValue(Name), wait, cancellation).ConfigureAwait(false))
                return ExitCode.Success;
            throw new ToolException(
                $"the {title} has no leader, or its data did not arrive within {DurationText.Format(wait)}; run 'mosaik status' to see why, or increase --wait");
        }

        var layout = await collection.Reader.GetPeerLayoutAsync().ConfigureAwait(false);
        shape.ApplyLayout(layout);
        collection.ApplyLayout(layout);
        var (printer, values) = (new CollectionPrinter(node, title, collection), Array.ConvertAll(arguments, a => parsed.GetRequiredValue(a)));
        if (import is not null)
        {
            await collection.ImportAsync(import, cancellation).ConfigureAwait(false);
            var skipped = import.Expired == 0 ? "" : $", and skipped {import.Expired} that had expired";
            await errors.WriteLineAsync($"imported {import.Count} {(import.Count == 1 ? "item" : "items")}{skipped}").ConfigureAwait(false);
        }
        else if (verb.Writes)
            await collection.WriteAsync(verb.Name, values, cancellation).ConfigureAwait(false);
        else if (verb == Watch)
            await printer.WatchAsync(cancellation).ConfigureAwait(false);
        else if (verb == Export)
            ItemExport.Write(parsed, collection.ExportedRows, collection.Reader.State.Items.Count, cancellation);
        else if (verb == Dump)
            printer.Dump();
        else
            return printer.Show(values.FirstOrDefault(""));
        return ExitCode.Success;
    }

    /// <summary>
    /// Determines the collection's types and safety mode. Without <c>--member</c>, waits until an existing member is found. If no other
    /// node held the collection, a write would be lost when the command exits.
    /// </summary>
    private static async Task<(CollectionShape Shape, Safety Safety)> FindAsync(
        Node node, string kind, string title, UniqueId? secret, TimeSpan wait, CancellationToken timeout, CancellationToken cancellation)
    {
        var (parsed, dataType) = (node.Parsed, CollectionShape.KindOf(kind));
        var arguments = Array.ConvertAll(dataType.Roles, static role => role.ToUpperInvariant());
        var assumed = new CollectionShape(dataType, Array.ConvertAll(arguments, a => TypeOf(parsed.CommandResult, a)!)); // the parser has rejected unknown types
        if (kind == "table" && parsed.GetResult(Value) is not { Implicit: false })
            assumed.Types[^1] = new RawType(DatumFormat.Json().WireName!); // WireName is null only for the postcard format
        if (kind == "table" && parsed.GetValue(Member) && parsed.GetValue(SafetyOption)?.Digest is null)
            throw new UsageException("a table needs a quorum; with --member, pass --safety majority:N, where N is the number of replicas");
        if (parsed.GetValue(Member))
            return (assumed, parsed.GetValue(SafetyOption) ?? Safety.Available);
        var isExplicit = Array.ConvertAll(arguments, a => parsed.GetResult(OptionOf(a).Option) is { Implicit: false });
        var search = new CollectionSearch(node, parsed.GetRequiredValue(Name), assumed, isExplicit)
        {
            Safety = parsed.GetValue(SafetyOption),
            Secret = secret,
            Capacity = parsed.GetValue(Capacity) ?? ulong.MaxValue,
        };
        try
        {
            return await search.FindAsync(timeout).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            if (node.Settings.BootstrapPeers.Count > 0 && node.Network.Discovery.Catalog.PeersCount == 0)
                throw await SeedDiagnostics.NoPeersErrorAsync(node, wait, cancellation).ConfigureAwait(false);
            if (search.Mismatch?.StartsWith("work-queue", StringComparison.Ordinal) == true)
                throw new ToolException($"the members do not have the {title}, but a work queue of that name; use 'mosaik jobs'");
            throw new ToolException(search.Mismatch is { } other
                ? $"the members do not have the {title}, but a {other}; check the command and its options (--key, --value, --safety, --capacity). "
                    + "Collections with tickets, custom Sync options or a priority comparer are not supported"
                : $"no member of the {title} was found within {DurationText.Format(wait)}; check --peer, "
                    + "and that the types and options (--key, --value, --safety, …) match those of the members. "
                    + "To create the collection, run 'watch --member'");
        }
    }

    private static TextCollection Open(Node node, CollectionShape shape, Safety safety, UniqueId? secret)
    {
        var (parsed, isMember) = (node.Parsed, node.Parsed.GetValue(Member));
        var options = new CollectionOptions
        {
            Safety = safety,
            Secret = secret,
            TypeNames = shape.WireNames,
            Format = JsonForm.IsFormat(shape.WireNames[^1]) ? RawBytes.Format : DatumFormat.Postcard,
            MaxCommandBytes = RaftWire.MaxCommand,
            // If a temporary client became the leader, it could bootstrap a second, empty collection.
            Preference = isMember ? LeadershipPreference.Normal : LeadershipPreference.Observer,
        };
        return new CollectionOpener(node.Network.Collections, parsed.GetRequiredValue(Name), options, parsed.GetValue(Capacity) ?? ulong.MaxValue)
        {
            Prefix = parsed.GetValue(Prefix),
            Lifetime = parsed.GetValue(Ttl) ?? RowLifetime.Unlimited,
        }.Open(shape);
    }

    public static UniqueId? SecretOf(ParseResult parsed) => Secret.ValueOf(parsed) is { } secret ? UniqueId.From(secret) : default(UniqueId?);

    private static (Option<string> Option, string Default) OptionOf(string argument) => argument switch
    {
        "PRIORITY" => (Priority, "u64"),
        "KEY" => (Key, "string"),
        _ => (Value, "string"),
    };

    /// <summary>Returns the type of an argument, or null if the type name is unknown. The parser reports unknown type names.</summary>
    private static TextType? TypeOf(CommandResult result, string argument)
    {
        var (option, defaultType) = OptionOf(argument);
        return argument == "INDEX" ? TextType.Position : TextType.Find(result.GetResult(option)?.Tokens is [var name] ? name.Value : defaultType);
    }

    private static Safety? ParseSafety(ArgumentResult result)
    {
        try
        {
            return SafetyText.Parse(result.Tokens[0].Value); // the option requires one value
        }
        catch (FormatException error)
        {
            result.AddError($"--safety: {error.Message}");
            return null;
        }
    }

    private static Option<string> TypeOption(string name, string alias, string description, string defaultType, params string[] except)
    {
        var option = new Option<string>(name, alias) { Description = description, DefaultValueFactory = _ => defaultType };
        option.AcceptOnlyFromAmong([.. TextType.Names.Except(except, StringComparer.Ordinal)]);
        return option;
    }

    /// <summary>A subcommand of a collection command, such as <c>get</c>.</summary>
    private sealed record Verb(string Name, string Description, string[] Arguments)
    {
        public bool Writes { get; init; }

        /// <summary>The argument that names a file; null if there is none.</summary>
        public Argument<string>? File { get; init; }
    }
}
