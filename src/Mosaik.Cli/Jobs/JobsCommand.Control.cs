using System.CommandLine;
using Mosaik.Cli.Groups;
using Mosaik.Codecs.Json;
using Mosaik.Jobs;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Protocol;
using Mosaik.Monitoring.Protocol.Presentation;

namespace Mosaik.Cli.Jobs;

// The commands that find, cancel, requeue and purge jobs, and that pause or limit a queue. A job is selected by its number, which the queue
// assigns, or by its optional id, which the application chooses. Each command works on a local replica of the queue (JobDriver).
internal static partial class JobsCommand
{
    private const long AllJobs = 0; // the job number that selects all jobs in a state

    private static readonly Argument<string> IdArgument =
        GroupCommands.CreateNonEmptyArgument("ID", "The id that the application has given the job.");
    private static readonly Argument<string> ConcurrencyArgument =
        GroupCommands.CreateNonEmptyArgument("COUNT", "A positive number, or 'none' to remove the limit.");
    private static readonly Option<string?> IdOption = new("--id") { HelpName = "ID", Description = "Selects the job with this id." };
    private static readonly Option<string?> PageTokenOption =
        new("--after") { HelpName = "TOKEN", Description = "The token that was printed after the previous page." };
    private static readonly Option<string?> TypeOption =
        new("--type") { HelpName = "NAME", Description = "Selects the jobs whose payload has this derived type, such as a JsonDerivedType name." };
    private static readonly Option<string?> SearchOption =
        new("--search") { HelpName = "TEXT", Description = "Selects the jobs whose id, payload or last error contains this text." };
    private static readonly Option<string?> AttemptOption =
        new Option<string?>("--attempt") { Description = "Selects first attempts, or retries after a failure. Default: both." }.AcceptOnlyFromAmong("first", "retry");
    private static readonly Argument<string> StateArgument =
        new Argument<string>("STATE") { Description = "The state of the jobs. Finished jobs are kept only if they have an id." }
            .AcceptOnlyFromAmong(Array.ConvertAll(Enum.GetValues<JobState>(), JobsText.FormatState));

    private static JobState ParseState(string name) => Array.Find(Enum.GetValues<JobState>(), state => JobsText.FormatState(state) == name);

    private static bool HasLeftQueue(JobStatus job) => job.State > JobState.DeadLetter; // the later states are those of finished jobs

    private static Command CreateBulkCommand(string name, string description, Verb verb, string[] states)
    {
        var state = new Option<string?>("--state") { Description = "The state of the jobs. Default: dead." }.AcceptOnlyFromAmong(states);
        var command = new Command(name, description) { Queue, JobNumbers, All, IdOption, state, ConsumerGroupOption };
        command.Validators.Add(static result =>
        {
            var numbers = result.GetValue(JobNumbers) ?? [];
            bool[] selectors = [numbers is not [], result.GetResult(IdOption) is not null, result.GetValue(All)];
            if (selectors.Count(static isSpecified => isSpecified) != 1 || numbers.Any(static number => number <= 0))
                result.AddError("give either the numbers of jobs, as 'jobs dead' and 'jobs show' print them, --id or --all");
        });
        return WithQueueAction(command, (context, queue, cancellation) =>
            RequeueOrRemoveAsync(context, queue, verb, ParseState(context.ParseResult.GetValue(state) ?? "dead"), cancellation));
    }

    private static long[] GetSelectedNumbers(CommandContext context, JobDriver queue)
    {
        if (context.ParseResult.GetValue(IdOption) is not { } id)
            return [.. (context.ParseResult.GetValue(JobNumbers) ?? []).Distinct().DefaultIfEmpty(AllJobs)];
        var job = GetRequiredJob(queue, id);
        if (HasLeftQueue(job))
            throw new ToolException($"the job '{id}' has already left the queue");
        return [job.Number];
    }

    private static async Task RequeueOrRemoveAsync(CommandContext context, JobDriver queue, Verb verb, JobState state, CancellationToken cancellation)
    {
        var groupName = ValidateGroup(queue, context.ParseResult.GetValue(ConsumerGroupOption));
        var consumerGroup = string.IsNullOrEmpty(groupName) ? null : groupName;
        var noun = state == JobState.DeadLetter ? "dead letter" : $"{JobsText.FormatState(state)} job";
        var numbers = GetSelectedNumbers(context, queue);
        var counts = await Task.WhenAll(numbers.Select(number => verb == Verb.Requeue
            ? queue.RequeueAsync(state, consumerGroup, number, cancellation).AsTask()
            : queue.RemoveAsync(state, consumerGroup, number, cancellation).AsTask()));

        var action = verb == Verb.Requeue ? "requeued" : "removed";
        var total = (long)counts.Sum();
        var summary = context.IsJsonOutput ? JsonLine.Format((action, total)) : $"{action} {total} {noun}{(total == 1 ? "" : "s")}";
        await WriteLinesAsync(context, [summary], emptyMessage: "");
        var missingNumbers = numbers.Where((number, i) => number != AllJobs && counts[i] == 0).ToList();
        if (missingNumbers.Count > 0)
            throw new ToolException(
                $"no {noun} has the number {string.Join(" or ", missingNumbers)}; see 'mosaik jobs show', and select another state with --state");
    }

    // The replica has just caught up with the leader, so a local read is current.
    private static JobStatus GetRequiredJob(JobDriver queue, string id) => queue.Read(replica => JobQueries.FindStatus(replica, id))
        ?? throw new ToolException(
            $"the work queue '{queue.Name}' has no job with the id '{id}'; a finished job is kept only for the DeduplicationWindow");

    private static async Task PrintPageAsync(CommandContext context, JobDriver queue)
    {
        var state = context.ParseResult.GetRequiredValue(StateArgument);
        var consumerGroup = ValidateGroup(queue, context.ParseResult.GetValue(ConsumerGroupOption));
        var filter = new JobFilter(
            ParseState(state), consumerGroup, context.ParseResult.GetValue(TypeOption), context.ParseResult.GetValue(SearchOption),
            context.ParseResult.GetValue(AttemptOption) is { } attempt ? attempt == "retry" : null);
        var codec = await CreateTranscoderAsync(queue);
        JobPage page;
        try
        {
            var pageSize = context.ParseResult.GetValue(Limit) ?? 100;
            page = filter.ReadPage(queue, codec, pageSize, context.ParseResult.GetValue(PageTokenOption), limitsScan: false);
        }
        catch (ArgumentException)
        {
            throw new ToolException("--after must be a token that 'jobs show' has printed for the same state");
        }

        var isUnfiltered = filter is { Type: null, Search: null, IsRetry: null };
        await PrintJobsAsync(context, queue, page.Jobs, isUnfiltered ? $"there are no {state} jobs" : $"no {state} job matches the filter");
        if (page.ContinuationToken is { } token)
            await context.ParseResult.InvocationConfiguration.Error.WriteLineAsync($"for the next page, add --after {token}");
    }

    // The CLI lacks the payload's .NET type, so it decodes payloads with the schema (layout) that a member provides.
    private static async Task<JsonTranscoder> CreateTranscoderAsync(JobDriver queue) =>
        JsonTranscoder.Create(queue.Identity.Type, "value", await queue.Group.GetPeerLayoutAsync());

    private static async Task PrintJobsAsync(CommandContext context, JobDriver queue, IEnumerable<JobStatus> jobs, string emptyMessage)
    {
        var codec = await CreateTranscoderAsync(queue);
        await WriteLinesAsync(context, [.. jobs.SelectMany(job => JobsText.FormatJob(job, codec, context.IsJsonOutput))], emptyMessage);
    }

    private static Task PrintStatusAsync(CommandContext context, JobDriver queue) =>
        PrintJobsAsync(context, queue, [GetRequiredJob(queue, context.ParseResult.GetRequiredValue(IdArgument))], emptyMessage: "");

    private static async Task CancelAsync(CommandContext context, JobDriver queue, CancellationToken cancellation)
    {
        var id = context.ParseResult.GetRequiredValue(IdArgument);
        if (HasLeftQueue(GetRequiredJob(queue, id)) || await queue.CancelAsync(id, cancellation) == 0)
            throw new ToolException($"the job '{id}' has finished, or was already canceled");
    }

    private static async Task SetPausedAsync(CommandContext context, JobDriver queue, bool isPaused, CancellationToken cancellation) =>
        await queue.SetPausedAsync(isPaused, ValidateGroup(queue, context.ParseResult.GetValue(ConsumerGroupOption)), cancellation);

    private static async Task SetLimitAsync(CommandContext context, JobDriver queue, CancellationToken cancellation)
    {
        var text = context.ParseResult.GetRequiredValue(ConcurrencyArgument);
        int? limit = int.TryParse(text, provider: null, out var count) && count > 0 ? count : null;
        if (limit is null && text != "none")
            throw new ToolException("COUNT must be a positive number or 'none'; use 'jobs pause' to run no jobs");
        await queue.SetConcurrencyLimitAsync(limit, cancellation);
    }
}
