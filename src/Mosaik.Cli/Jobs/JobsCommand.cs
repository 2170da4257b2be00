using System.CommandLine;
using Mosaik.Cli.Cluster;
using Mosaik.Cli.Collections;
using Mosaik.Cli.Commands;
using Mosaik.Cli.Groups;
using Mosaik.Groups;
using Mosaik.Hosting.Settings;
using Mosaik.Jobs;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Cli.Jobs;

/// <summary><c>mosaik jobs</c>: inspects, exports and manages work queues and their schedules.</summary>
/// <remarks>
/// A work queue is replicated by a Raft group. Except for <c>list</c>, a command joins that group, catches up, and then uses its local
/// replica (<see cref="JobDriver"/>). The CLI has no application types, so it learns the queue's shape (kind and job type name) and layout
/// (the schema of the job type) from the members.
/// </remarks>
internal static partial class JobsCommand
{
    private static readonly Argument<string> Queue = GroupCommands.CreateNonEmptyArgument("QUEUE", "The name of the work queue.");
    private static readonly Argument<string> GroupToRemove = GroupCommands.CreateNonEmptyArgument("GROUP", "The name of the consumer group.");

    private static readonly Argument<long[]> JobNumbers = new("JOB")
    {
        Description = "The numbers of the jobs, as 'jobs dead' and 'jobs show' print them.",
        Arity = ArgumentArity.ZeroOrMore,
        // Invalid text becomes 0, which the command's validator rejects.
        CustomParser = static result => [.. result.Tokens.Select(static token => long.TryParse(token.Value, null, out var number) ? number : 0)],
    };

    private static readonly Option<bool> All = new("--all") { Description = "Selects all jobs in the state." };
    private static readonly Option<string?> ConsumerGroupOption = new("--group") { HelpName = "NAME", Description = "The consumer group. Default: all groups." };
    private static readonly Option<int?> Limit = StreamOptions.CreateIntegerOption("--limit", "The maximum number of jobs to print. Default: 100.", 1);
    private static readonly Option<TimeSpan?> Wait = NodeOptions.CreateTimeoutOption("--wait", "The longest time to wait for the nodes and their data. Default: 15s.");

    public static Command Create() => new("jobs", "Inspects and manages work queues, their jobs and their schedules.")
    {
        CreateListCommand(),
        WithQueueAction(new("running", "Prints the running jobs of a queue, the longest-running first.") { Queue, Limit },
            static (context, queue, _) => PrintRunningOrDeadAsync(context, queue, showsDeadLetters: false)),
        WithQueueAction(new("dead", "Prints the dead letters of a queue with their errors.") { Queue, ConsumerGroupOption, Limit },
            static (context, queue, _) => PrintRunningOrDeadAsync(context, queue, showsDeadLetters: true)),
        WithQueueAction(new("export", "Writes all jobs of a queue, including its dead letters, as JSON Lines.")
            { Queue, ItemExport.DestinationArgument, StaleExport.From }, ExportAsync),
        WithQueueAction(new("show", "Prints one page of the jobs in a state.")
            { Queue, StateArgument, ConsumerGroupOption, TypeOption, AttemptOption, SearchOption, Limit, PageTokenOption },
            static (context, queue, _) => PrintPageAsync(context, queue)),
        WithQueueAction(new("status", "Prints the job with an id.") { Queue, IdArgument },
            static (context, queue, _) => PrintStatusAsync(context, queue)),
        WithQueueAction(new("cancel", "Cancels the job with an id, also while it is running.") { Queue, IdArgument }, CancelAsync),
        CreateBulkCommand("requeue", "Runs dead letters again, or runs delayed jobs now.", Verb.Requeue, ["dead", "delayed"]),
        CreateBulkCommand("remove", "Deletes dead letters, or cancels jobs in another state. Use --all to purge.",
            Verb.Remove, ["dead", "delayed", "waiting", "running"]),
        WithQueueAction(new("pause", "Stops assigning jobs to workers.") { Queue, ConsumerGroupOption },
            static (context, queue, cancellation) => SetPausedAsync(context, queue, isPaused: true, cancellation)),
        WithQueueAction(new("resume", "Assigns jobs to workers again.") { Queue, ConsumerGroupOption },
            static (context, queue, cancellation) => SetPausedAsync(context, queue, isPaused: false, cancellation)),
        WithQueueAction(new("limit", "Limits how many jobs each consumer group runs at a time across all nodes.") { Queue, ConcurrencyArgument },
            SetLimitAsync),
        CreateSchedulesCommand(),
        WithQueueAction(new("remove-group", "Deletes a consumer group that has no workers, with all its jobs.") { Queue, GroupToRemove },
            RemoveGroupAsync),
    };

    private static TimeSpan GetTimeout(CommandContext context) => context.ParseResult.GetValue(Wait) ?? TimeSpan.FromSeconds(15);

    private static Command CreateListCommand()
    {
        var command = new Command("list", "Prints the backlog, the age of the oldest job and the rates of all work queues.") { NodeOptions.Network, Wait };
        WatchOptions.AddTo(command, hasDataOption: false);
        command.SetAction(static (parseResult, cancellation) => CommandContext.RunAsync(
            parseResult, NodeSettings.CreateForObserver(parseResult) with { ShowsAddress = false, InterruptedBeforeText = "the nodes answered" },
            ListAsync, cancellation));
        return command;
    }

    private static async Task<int> ListAsync(CommandContext context, CancellationToken cancellation)
    {
        await using var watcher = WatchOptions.StartWatcher(context);
        var overview = await WatchOptions.WaitForOverviewAsync(context, watcher, GetTimeout(context), cancellation);
        await WriteLinesAsync(context, JobsText.FormatQueues(overview, context.IsJsonOutput), "no node reports a work queue");
        return ExitCode.Success;
    }

    // Adds the common options, and an action that starts a node, opens the queue and passes the queue to the callback.
    private static Command WithQueueAction(Command command, Func<CommandContext, JobDriver, CancellationToken, Task> run)
    {
        command.Options.Add(NodeOptions.Network);
        command.Options.Add(Wait);
        CollectionCommands.Secret.AddTo(command);
        NodeOptions.AddTo(command, hasDataOption: false);
        command.SetAction((parseResult, cancellation) =>
        {
            var joinsQueue = parseResult.GetValue(StaleExport.From) is null;
            var settings = joinsQueue ? NodeSettings.FromCommandLine(parseResult) : NodeSettings.CreateForObserver(parseResult);
            return CommandContext.RunAsync(
                parseResult, settings with { ShowsAddress = false, InterruptedBeforeText = "the work queue answered" }, RunAsync, cancellation);
        });
        return command;

        async Task<int> RunAsync(CommandContext context, CancellationToken cancellation)
        {
            var name = context.ParseResult.GetRequiredValue(Queue);
            var maxWait = GetTimeout(context);
            var isExport = command.Options.Contains(StaleExport.From); // only 'export' offers --from
            var hasFromOption = context.ParseResult.GetValue(StaleExport.From) is not null;

            // With --from, or if the queue has no leader, 'export' reads one member's possibly stale copy.
            if (hasFromOption && await StaleExport.TryRunAsync(context, QueueType.Instance, name, maxWait, cancellation))
                return ExitCode.Success;
            await using var queue = await OpenAsync(context, name, maxWait, cancellation);
            if (queue is null && isExport && await StaleExport.TryRunAsync(context, QueueType.Instance, name, maxWait, cancellation))
                return ExitCode.Success;
            if (queue is null)
                throw new ToolException($"the work queue '{name}' has no leader, or its jobs did not arrive within {DurationText.Format(maxWait)}; "
                    + "run 'mosaik status' to see why, or increase --wait");
            await run(context, queue, cancellation);
            return ExitCode.Success;
        }
    }

    /// <summary>
    /// Joins a work queue as a learner (non-voting member), using the job type and safety mode that the members announce. Returns null if
    /// no leader responds.
    /// </summary>
    private static async Task<JobDriver?> OpenAsync(CommandContext context, string name, TimeSpan maxWait, CancellationToken cancellation)
    {
        using var timeout = CancellationTokenSource.CreateLinkedTokenSource(cancellation);
        timeout.CancelAfter(maxWait);
        var secret = CollectionCommands.GetSecret(context.ParseResult);
        JobDriver? queue = null;
        try
        {
            // If the queue has a secret, its members do not announce the job type, so assume JSON. The user has specified no type
            // (isTypeSpecified is empty), so any announced type is accepted.
            var assumedShape = new CollectionShape(QueueType.Instance, [new RawType(DatumFormat.Json().WireName ?? "")]);
            var (shape, safety) = await new CollectionSearch(context, name, assumedShape, isTypeSpecified: []) { Secret = secret }.FindAsync(timeout.Token);
            var options = new WorkQueueOptions { Safety = safety, Secret = secret, Role = GroupRole.Learner, IsStored = false };
            queue = context.Network.Jobs.Open(new QueueIdentity(name, shape.WireNames[0]), options, payloadCodec: null).Driver;
            // An empty query returns the leader's log position, which the local copy must reach before it is read.
            var noTimeout = new CallOptions { Timeout = Timeout.InfiniteTimeSpan };
            var leaderResponse = await queue.Group.QueryAsync(default, Consistency.Strong, noTimeout, timeout.Token);
            await queue.Group.When.Committed().Reaches(leaderResponse.Position).WaitAsync(timeout.Token);
            return queue;
        }
        catch (OperationCanceledException) when (!cancellation.IsCancellationRequested)
        {
            if (context.Network.Discovery.Catalog.PeersCount == 0)
                throw await SeedDiagnostics.CreateNoPeersErrorAsync(context, maxWait, cancellation);
            if (queue is not null)
                return null; // members were found, but catching up with a leader timed out
            throw new ToolException($"no member of the work queue '{name}' was found within {DurationText.Format(maxWait)}; "
                + "check its name with 'mosaik jobs list', and --collection-secret");
        }
    }

    private static async Task ExportAsync(CommandContext context, JobDriver queue, CancellationToken cancellation)
    {
        var shape = new CollectionShape(QueueType.Instance, [new RawType(queue.Identity.Type)]);
        var state = queue.Read(QueueType.Export);
        shape.ApplyLayout(await queue.Group.GetPeerLayoutAsync());
        ItemExport.Write(context.ParseResult, shape, layout: null, state.Items.Select(shape.ToRow), state.Count, cancellation);
    }

    private static async Task PrintRunningOrDeadAsync(CommandContext context, JobDriver queue, bool showsDeadLetters)
    {
        var limit = context.ParseResult.GetValue(Limit) ?? 100;
        var group = showsDeadLetters ? ValidateGroup(queue, context.ParseResult.GetValue(ConsumerGroupOption)) : null;
        var jobs = queue.Read(replica => showsDeadLetters ? JobReports.GetDeadLetters(replica, group, limit) : JobReports.GetLongestRunningJobs(replica, limit));
        await PrintJobsAsync(context, queue, jobs, showsDeadLetters ? "there are no dead letters" : "no job is running");
        if (jobs.Length == limit)
            await context.ParseResult.InvocationConfiguration.Error.WriteLineAsync("there may be more jobs; raise --limit to see them");
    }

    private static async Task RemoveGroupAsync(CommandContext context, JobDriver queue, CancellationToken cancellation)
    {
        var group = ValidateGroup(queue, context.ParseResult.GetRequiredValue(GroupToRemove)) ?? "";
        await TranslateErrorsAsync(queue.ExecuteOperationAsync(new QueueOperation(Verb.RemoveGroup, group, Number: 0, Definition: ""), cancellation));
        if (queue.Read(replica => replica.FindGroup(group) is not null))
            await context.ParseResult.InvocationConfiguration.Error.WriteLineAsync("the group was emptied, but a node that lists it in ConsumerGroups has created it again",
                CancellationToken.None);
    }

    private static async Task<T> TranslateErrorsAsync<T>(ValueTask<T> call)
    {
        try
        {
            return await call;
        }
        catch (InvalidOperationException error)
        {
            throw new ToolException(error.Message);
        }
    }

    private static string? ValidateGroup(JobDriver queue, string? group)
    {
        var names = queue.Read(static replica => replica.Groups.Select(static consumerGroup => consumerGroup.Name).ToList());
        return group is null || names.Contains(group) ? group : throw new ToolException(
            $"the work queue '{queue.Name}' has no consumer group '{group}'; its groups are: {string.Join(", ", names.DefaultIfEmpty("none"))}");
    }

    private static async Task WriteLinesAsync(CommandContext context, List<string> lines, string emptyMessage)
    {
        foreach (var line in lines)
            await context.ParseResult.InvocationConfiguration.Output.WriteLineAsync(line);
        if (lines.Count == 0)
            await context.ParseResult.InvocationConfiguration.Error.WriteLineAsync(emptyMessage);
    }
}
