using System.CommandLine;
using Mosaik.Cli.Groups;
using Mosaik.Codecs.Json;
using Mosaik.Jobs;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Protocol;
using Mosaik.Monitoring.Protocol.Presentation;

namespace Mosaik.Cli.Jobs;

// The commands that find, cancel, requeue and purge jobs, and that restrict the assignment of jobs. JobState values greater than DeadLetter
// mean that the job has finished and left the queue. Job number 0 selects all jobs in a state.
internal static partial class JobsCommand
{
    private static readonly Argument<string> IdArgument = GroupCommands.CreateNonEmptyArgument("ID", "The id that the application has given the job.");
    private static readonly Argument<string> ConcurrencyArgument = GroupCommands.CreateNonEmptyArgument("COUNT", "A positive number, or 'none' to remove the limit.");
    private static readonly Option<string?> IdOption = new("--id") { HelpName = "ID", Description = "Selects the job with this id." };
    private static readonly Option<string?> PageTokenOption = new("--after") { HelpName = "TOKEN", Description = "The token that was printed after the previous page." };

    private static readonly Argument<string> StateArgument = new Argument<string>("STATE") { Description = "The state of the jobs. Finished jobs are kept only if they have an id." }
        .AcceptOnlyFromAmong(Array.ConvertAll(Enum.GetValues<JobState>(), JobsText.FormatState));

    private static JobState ParseState(string name) => Array.Find(Enum.GetValues<JobState>(), state => JobsText.FormatState(state) == name);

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
        return WithQueueAction(command, (context, queue, cancellation) => RequeueOrRemoveAsync(context, queue, verb, ParseState(context.ParseResult.GetValue(state) ?? "dead"), cancellation));
    }

    private static async Task RequeueOrRemoveAsync(CommandContext context, JobDriver queue, Verb verb, JobState state, CancellationToken cancellation)
    {
        var consumerGroup = ValidateGroup(queue, context.ParseResult.GetValue(ConsumerGroupOption)) is { Length: > 0 } groupName ? groupName : null;
        var noun = state == JobState.DeadLetter ? "dead letter" : $"{JobsText.FormatState(state)} job";
        long[] numbers = context.ParseResult.GetValue(IdOption) is { } id
            ? [GetRequiredJob(queue, id) is { State: <= JobState.DeadLetter } job ? job.Number : throw new ToolException($"the job '{id}' has already left the queue")]
            : [.. (context.ParseResult.GetValue(JobNumbers) ?? []).Distinct().DefaultIfEmpty()];
        var counts = await Task.WhenAll(numbers.Select(number => verb == Verb.Requeue
            ? queue.RequeueAsync(state, consumerGroup, number, cancellation).AsTask()
            : queue.RemoveAsync(state, consumerGroup, number, cancellation).AsTask()));
        var (action, total) = (verb == Verb.Requeue ? "requeued" : "removed", (long)counts.Sum());
        await WriteLinesAsync(context, [context.IsJsonOutput ? JsonLine.Format((action, total)) : $"{action} {total} {noun}{(total == 1 ? "" : "s")}"], "");
        if (numbers.Where((number, i) => number > 0 && counts[i] == 0).ToList() is [_, ..] missingNumbers)
            throw new ToolException($"no {noun} has the number {string.Join(" or ", missingNumbers)}; see 'mosaik jobs show', and select another state with --state");
    }

    // The replica has just caught up with the leader, so a local read is current. Unlike a leader query, it does not raise the queue's
    // feature level (the version of the state machine that members must support).
    private static JobStatus GetRequiredJob(JobDriver queue, string id) => queue.Read(replica => JobQueries.FindStatus(replica, id))
        ?? throw new ToolException($"the work queue '{queue.Name}' has no job with the id '{id}'; a finished job is kept only for the DeduplicationWindow");

    private static async Task PrintPageAsync(CommandContext context, JobDriver queue)
    {
        var (state, consumerGroup) = (context.ParseResult.GetRequiredValue(StateArgument), ValidateGroup(queue, context.ParseResult.GetValue(ConsumerGroupOption)));
        JobPage page;
        try
        {
            page = queue.GetJobs(ParseState(state), consumerGroup, context.ParseResult.GetValue(Limit) ?? 100, context.ParseResult.GetValue(PageTokenOption));
        }
        catch (ArgumentException)
        {
            throw new ToolException("--after must be a token that 'jobs show' has printed for the same state");
        }

        await PrintJobsAsync(context, queue, page.Jobs, $"there are no {state} jobs");
        if (page.ContinuationToken is { } token)
            await context.ParseResult.InvocationConfiguration.Error.WriteLineAsync($"for the next page, add --after {token}");
    }

    private static async Task PrintJobsAsync(CommandContext context, JobDriver queue, IEnumerable<JobStatus> jobs, string emptyMessage)
    {
        var codec = JsonTranscoder.Create(queue.Identity.Type, "value", await queue.Group.GetPeerLayoutAsync());
        await WriteLinesAsync(context, [.. jobs.SelectMany(job => JobsText.FormatJob(job, codec, context.IsJsonOutput))], emptyMessage);
    }

    private static Task PrintStatusAsync(CommandContext context, JobDriver queue) => PrintJobsAsync(context, queue, [GetRequiredJob(queue, context.ParseResult.GetRequiredValue(IdArgument))], "");

    private static async Task CancelAsync(CommandContext context, JobDriver queue, CancellationToken cancellation)
    {
        var id = context.ParseResult.GetRequiredValue(IdArgument);
        if (GetRequiredJob(queue, id).State > JobState.DeadLetter || await queue.CancelAsync(id, cancellation) == 0)
            throw new ToolException($"the job '{id}' has finished, or was already canceled");
    }

    private static async Task SetPausedAsync(CommandContext context, JobDriver queue, bool isPaused, CancellationToken cancellation) =>
        await queue.SetPausedAsync(isPaused, ValidateGroup(queue, context.ParseResult.GetValue(ConsumerGroupOption)), cancellation);

    private static async Task SetLimitAsync(CommandContext context, JobDriver queue, CancellationToken cancellation)
    {
        var text = context.ParseResult.GetRequiredValue(ConcurrencyArgument);
        int? limit = text == "none" ? null : int.TryParse(text, null, out var count) && count > 0 ? count
            : throw new ToolException("COUNT must be a positive number or 'none'; use 'jobs pause' to run no jobs");
        await queue.SetConcurrencyLimitAsync(limit, cancellation);
    }
}
