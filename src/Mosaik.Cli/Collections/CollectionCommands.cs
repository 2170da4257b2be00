using System.CommandLine;
using System.CommandLine.Parsing;
using Mosaik.Cli.Commands;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Hosting.Settings;
using Mosaik.Primitives;

namespace Mosaik.Cli.Collections;

/// <summary>
/// <c>mosaik map get|set|remove|dump|watch NAME …</c>, and the like for the other kinds: a look into a running system, and a
/// way to repair a value.
/// </summary>
internal static class CollectionCommands
{
    public static readonly SecretOption Secret = new(
        "--collection-secret", "MOSAIK_COLLECTION_SECRET", SettingText.Read,
        "The collection secret, if the members use one (CollectionOptions.Secret). Default: none.");

    // Equal numbers have several encodings, NaN equals nothing, and their order is not the same everywhere.
    private const string NoKey = "f64";

    private static readonly Option<string> Key = TypeOption(
        "--key", "-k", "The type of the collection's keys. Default: string.", "string", NoKey);

    private static readonly Option<string> Value = TypeOption(
        "--value", "-V", "The type of the collection's values or elements. Default: string.", "string");

    private static readonly Option<string> Priority = TypeOption(
        "--priority", "-P", "The type of the queue's priorities. Default: u64.", "u64", NoKey);

    private static readonly Option<Safety?> HowSafe = new("--safety")
    {
        HelpName = "available|majority:N[:MEMBERS]|strict:ID,ID",
        Description = "The safety mode of the collection, which must match that of its members. "
            + "N is the number of voters (Mosaik:Replicas). Default: available.",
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

    private static readonly Argument<string> Name = new("NAME") { Description = "The name of the collection." };

    private static readonly Verb Dump = new("dump", "Prints the contents of the collection.", []);
    private static readonly Verb Watch = new("watch", "Prints the contents of the collection, then each change.", []);

    /// <summary>All of them.</summary>
    public static IEnumerable<Command> Create()
    {
        yield return Create("map", "Reads or changes a replicated map.", [Key, Value],
            new("get", "Prints the value of a key.", ["KEY"]),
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

    private static Command Create(string kind, string description, Option[] own, params Verb[] verbs)
    {
        var command = new Command(kind, description);
        foreach (var verb in verbs)
            command.Subcommands.Add(Create(kind, own, verb));
        return command;
    }

    private static Command Create(string kind, Option[] own, Verb verb)
    {
        Argument<string>[] arguments = [.. verb.Arguments.Select(static name => new Argument<string>(name))];
        var command = new Command(verb.Name, verb.Description) { Name };
        foreach (var argument in arguments)
            command.Arguments.Add(argument);
        foreach (var option in (Option[])[NodeOptions.Network, .. own, HowSafe, Wait, Member])
            command.Options.Add(option);
        Secret.AddTo(command);
        NodeOptions.AddTo(command);
        command.Validators.Add(result =>
        {
            if (kind == "set" && TypeOf(result, "ELEMENT")?.Name == NoKey)
                result.AddError(
                    $"--value {NoKey} is not supported for the elements of a set; use an integer type or string");
            foreach (var argument in arguments)
            {
                if (result.GetResult(argument)?.Tokens is [var token] && TypeOf(result, argument.Name)?.WhyNot(token.Value) is { } problem)
                    result.AddError(problem);
            }
        });
        command.SetAction((parsed, cancellation) =>
        {
            var settings = NodeSettings.Of(parsed) with
            {
                ShowsAddress = parsed.GetValue(Member) || verb == Watch,
                Goal = verb == Watch ? null
                    : verb.Writes ? "the write was confirmed; it may or may not have been applied"
                    : $"the {kind} was read",
            };
            return Node.RunAsync(parsed, settings, (node, token) => RunAsync(node, kind, verb, arguments, token), cancellation);
        });
        return command;
    }

    private static async Task<int> RunAsync(Node node, string kind, Verb verb, Argument<string>[] arguments, CancellationToken cancellation)
    {
        var parsed = node.Parsed;
        var isMember = parsed.GetValue(Member);
        var options = new CollectionOptions
        {
            Safety = parsed.GetValue(HowSafe) ?? Safety.Available,
            Secret = Secret.ValueOf(parsed) is { } secret ? UniqueId.From(secret) : null,
            // A visitor that leads could begin a second, empty one.
            Preference = isMember ? LeadershipPreference.Normal : LeadershipPreference.Observer,
        };
        var opener = new CollectionOpener(
            node.Network.Collections, parsed.GetRequiredValue(Name), options, parsed.GetValue(Capacity) ?? ulong.MaxValue, verb.Writes || isMember);
        var collection = opener.Open(kind, Type("PRIORITY"), Type("KEY"), Type("VALUE"));
        await using var open = collection.Reader.ConfigureAwait(false);
        var visit = new CollectionVisit(node, $"{kind} '{opener.Name}'", collection);
        await visit.ArriveAsync(isMember, parsed.GetValue(Wait) ?? TimeSpan.FromSeconds(15), cancellation).ConfigureAwait(false);
        var words = Array.ConvertAll(arguments, a => parsed.GetRequiredValue(a));
        if (verb.Writes)
            await collection.WriteAsync(verb.Name, words, cancellation).ConfigureAwait(false);
        else if (verb == Watch)
            await visit.WatchAsync(cancellation).ConfigureAwait(false);
        else if (verb == Dump)
            visit.Dump();
        else
            return visit.Show(words.FirstOrDefault(""));
        return ExitCode.Success;

        TextType Type(string argument) => TypeOf(parsed.CommandResult, argument)!; // a wrong name is a usage error
    }

    /// <summary>The type of an argument; null if the command line names one that does not exist, which is told elsewhere.</summary>
    private static TextType? TypeOf(CommandResult result, string argument)
    {
        var (option, otherwise) = argument switch
        {
            "PRIORITY" => (Priority, "u64"),
            "KEY" => (Key, "string"),
            _ => (Value, "string"),
        };
        return argument == "INDEX" ? TextType.Position : TextType.Find(result.GetResult(option)?.Tokens is [var name] ? name.Value : otherwise);
    }

    private static Safety? ParseSafety(ArgumentResult result)
    {
        try
        {
            return SafetyText.Parse(result.Tokens[0].Value); // one is required
        }
        catch (FormatException error)
        {
            result.AddError($"--safety: {error.Message}");
            return null;
        }
    }

    private static Option<string> TypeOption(string name, string alias, string description, string otherwise, params string[] except)
    {
        var option = new Option<string>(name, alias) { Description = description, DefaultValueFactory = _ => otherwise };
        option.AcceptOnlyFromAmong([.. TextType.Names.Except(except, StringComparer.Ordinal)]);
        return option;
    }

    /// <summary>What can be done with a kind.</summary>
    private sealed record Verb(string Name, string Description, string[] Arguments)
    {
        /// <summary>Whether it changes the collection.</summary>
        public bool Writes { get; init; }
    }
}
