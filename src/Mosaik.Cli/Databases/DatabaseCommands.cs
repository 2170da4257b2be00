using System.CommandLine;
using Mosaik.Cli.Cluster;
using Mosaik.Cli.Collections;
using Mosaik.Cli.Commands;
using Mosaik.Cli.Csv;
using Mosaik.Cli.Groups;
using Mosaik.Diagnostics;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Tables.Driver.Databases;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Cli.Databases;

/// <summary><c>mosaik database show</c> and <c>drop</c>. They read the catalog as a learner, and the members' declarations from status reports.</summary>
internal static class DatabaseCommands
{
    private static readonly Argument<string> Name = GroupCommands.CreateNonEmptyArgument("NAME", "The name of the database.");

    private static readonly Argument<string> Table = new("TABLE") { Description = "The table, as DATABASE/TABLE." };

    private static readonly Option<string> Index = new("--index")
    {
        HelpName = "NAME|ID",
        Description = "Drops only this index of the table, with the name or id that 'mosaik database show' prints. Default: the table, with all rows and indexes.",
    };

    public static Command Create() => new("database", "Lists, exports and drops the tables and indexes of a database. For rows, use 'mosaik table' with DATABASE/TABLE.")
    {
        Complete(
            new("show", "Lists the tables and indexes, and the members that declare them.") { Name },
            "the database was read", static parseResult => parseResult.GetRequiredValue(Name), ShowAsync),
        CreateExport(),
        Complete(
            new("drop", "Deletes a table or an index that no member declares.") { Table, Index, ClusterCommands.Yes },
            "the drop was confirmed; it may or may not have been applied", static parseResult => GetPath(parseResult).Database, DropAsync),
    };

    private static Command CreateExport()
    {
        var command = new Command("export", "Writes all tables at one revision to a new directory, with one file per table.") { Name, DatabaseExport.Destination };
        CsvOptions.AddTo(command, CsvOptions.ExportOptions);
        return Complete(command, "the export was written", static parseResult => parseResult.GetRequiredValue(Name), DatabaseExport.RunAsync);
    }

    private static Command Complete(
        Command command, string interruptedBefore, Func<ParseResult, string> getName, Func<CommandContext, RawDatabase, CancellationToken, Task> run)
    {
        foreach (var option in (Option[])[NodeOptions.Network, CollectionCommands.SafetyOption, CollectionCommands.WaitOption])
            command.Options.Add(option);
        CollectionCommands.Secret.AddTo(command);
        NodeOptions.AddTo(command, hasDataOption: false);
        command.SetAction((parseResult, cancellation) => CommandContext.RunAsync(
            parseResult, NodeSettings.FromCommandLine(parseResult) with { ShowsAddress = false, InterruptedBeforeText = interruptedBefore }, RunAsync, cancellation));
        return command;

        async Task<int> RunAsync(CommandContext context, CancellationToken cancellation)
        {
            var (name, secret, maxWait) = (getName(context.ParseResult), CollectionCommands.GetSecret(context.ParseResult), GetWait(context));
            using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
            timeout.CancelAfter(maxWait);
            var search = CollectionCommands.CreateDatabaseSearch(context, name, secret);
            var (shape, safety) = await CollectionCommands.ResolveShapeAsync(context, search, $"database '{name}'", maxWait, timeout.Token, cancellation);
            await using var database = context.Network.Collections.OpenRawDatabase(name, CollectionCommands.CreateOptions(context.ParseResult, shape, safety, secret));
            try
            {
                await database.When.Online().WaitAsync(timeout.Token);
            }
            catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
            {
                throw CollectionCommands.CreateOfflineError($"database '{name}'", maxWait);
            }

            await database.CatchUpAsync(cancellation);
            await run(context, database, cancellation);
            return ExitCode.Success;
        }
    }

    private static async Task ShowAsync(CommandContext context, RawDatabase database, CancellationToken cancellation)
    {
        var overview = await SurveyAsync(context, cancellation);
        var state = database.ReadState();
        ClusterCommands.PrintTable(
            context.ParseResult, ["table", "index", "kind", "state", "rows", "bytes", "id", "declared", "types"],
            [.. SchemaObject.List(state, declaredIds: []).Select(item => Array.ConvertAll(CreateRow(item), static cell => UntrustedText.SanitizeLine(cell)))]);

        string[] CreateRow(SchemaObject item) =>
        [
            item.Table, item.IsIndex ? item.Index : "-", item.Kind, item.State, $"{item.Count}", $"{item.Bytes}", item.IdText,
            FindUsage(context, overview, database, item) switch
            {
                { DeclaredBy: [_, ..] members } => FormatNames(overview, members),
                { IsUndeclared: true } => "none",
                _ => "unknown",
            },
            state.Catalog.FindTable(item.Id) is { } table ? WireNames.FormatForDisplay($"{table.KeyType}, {table.ValueType}") : "-",
        ];
    }

    private static async Task DropAsync(CommandContext context, RawDatabase database, CancellationToken cancellation)
    {
        var (parseResult, state) = (context.ParseResult, database.ReadState());
        var (path, index) = (GetPath(parseResult), parseResult.GetValue(Index));
        var table = state.Catalog.ResolveTable(path.Table) ?? throw new ToolException(TableExport.DescribeMissingTable(state.Catalog, path.Table));
        var target = SchemaObject.List(state, declaredIds: []).Where(IsSelected).ToList() switch
        {
            [var only] => only,
            [] => throw new ToolException($"the table '{path.Table}' has no index '{index}'; run 'mosaik database show {CommandAdvice.FormatArguments(path.Database)}' to list the indexes"),
            _ => throw new ToolException($"several indexes are named '{index}'; pass the id that 'mosaik database show {CommandAdvice.FormatArguments(path.Database)}' prints"),
        };
        var title = UntrustedText.SanitizeLine(target.Title);
        var isUnopened = !(await RequireUnusedAsync()).IsUnused;
        string[] risks = target.IsIndex
            ? [$"The command deletes {title}.", "A release that declares the index builds it again. Duplicates in a unique index would then stop that rollout."]
            : [$"The command deletes {title} with {Phrases.FormatCount(target.Count, "row")}, and its indexes.", "After a rollback, a release that declares the table finds it empty."];
        if (isUnopened && !target.IsIndex)
            risks = [.. risks, "The table has rows that the declared tables lack, such as the writes before a rollback."];
        await ClusterCommands.ConfirmAsync(parseResult, risks, cancellation);
        if (!parseResult.GetValue(ClusterCommands.Yes))
            await RequireUnusedAsync(); // a deployment may have started while the prompt was open
        if (!await database.DropAsync([target.Id], cancellation))
            throw new ToolException($"a replica changed the schema at the same time, so {title} was kept or created again; check 'mosaik database show {CommandAdvice.FormatArguments(path.Database)}'");
        await parseResult.InvocationConfiguration.Error.WriteLineAsync($"dropped {title}", CancellationToken.None);

        bool IsSelected(SchemaObject item) => item.Table == state.Catalog.GetDisplayName(table) && (item.IsIndex ? item.Index == index || item.IdText == index : index is null);

        async Task<SchemaView> RequireUnusedAsync()
        {
            var overview = await SurveyAsync(context, cancellation);
            var usage = FindUsage(context, overview, database, target);
            if (usage is { DeclaredBy: [_, ..] members })
                throw new ToolException($"{title} is declared by {FormatNames(overview, members)}, so nothing was changed; first deploy a release without it");
            if (usage is not { IsUndeclared: true })
            {
                throw new ToolException(
                    $"{(usage is null ? "the members" : FormatNames(overview, usage.UnknownMembers))} may declare {title}, so nothing was changed; "
                    + "every member must be running and reachable, and have SharesStatus enabled");
            }

            return usage;
        }
    }

    // Each survey has its own watcher, so that it uses no earlier report.
    private static async Task<NetworkOverview> SurveyAsync(CommandContext context, CancellationToken cancellation)
    {
        await using var watcher = context.Network.Monitor.CreateWatcher(new WatchSettings { Interval = TimeSpan.FromMilliseconds(200) });
        return await WatchOptions.WaitForOverviewAsync(context, watcher, GetWait(context), cancellation);
    }

    private static SchemaView? FindUsage(CommandContext context, NetworkOverview overview, RawDatabase database, SchemaObject item) =>
        overview.Groups.FirstOrDefault(group => group.Id == database.GroupId)?.Schema.FirstOrDefault(view => view.Details.Id == item.Id) is { } usage
            ? usage with { UnknownMembers = [.. usage.UnknownMembers.Where(peer => peer != context.Network.Local.Id)] }
            : null;

    private static string FormatNames(NetworkOverview overview, IEnumerable<PeerId> peers) => Phrases.FormatList(peers.Select(overview.GetNodeName));

    private static TimeSpan GetWait(CommandContext context) => context.ParseResult.GetValue(CollectionCommands.WaitOption) ?? CollectionCommands.DefaultWait;

    private static TablePath GetPath(ParseResult parseResult) =>
        TablePath.Parse(parseResult.GetRequiredValue(Table)) ?? throw new UsageException("TABLE must have the form DATABASE/TABLE; a whole database cannot be dropped");
}
