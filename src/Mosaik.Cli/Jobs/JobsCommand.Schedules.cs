using System.CommandLine;
using Mosaik.Cli.Groups;
using Mosaik.Diagnostics;
using Mosaik.Jobs.Driver;

namespace Mosaik.Cli.Jobs;

// The commands of "mosaik jobs schedules".
internal static partial class JobsCommand
{
    private static readonly Argument<string> Schedule = GroupCommands.CreateNonEmptyArgument("NAME", "The name of the schedule.");

    private static Command CreateSchedulesCommand() => new("schedules", "Lists, triggers, pauses and removes the cron schedules of a queue.")
    {
        WithQueueAction(
            new("list", "Prints the schedules with their last and next runs.") { Queue },
            static (node, queue, _) => WriteLinesAsync(
                node, JobsText.FormatSchedules(queue.Schedules.List(), node.IsJsonOutput), "the work queue has no schedules")),
        CreateScheduleCommand("trigger", "Runs a schedule's job now, in addition to its occurrences.", static schedules => schedules.TriggerAsync),
        CreateScheduleCommand("pause", "Skips the occurrences of a schedule until it is resumed.", static schedules => schedules.PauseAsync),
        CreateScheduleCommand("resume", "Resumes a paused schedule.", static schedules => schedules.ResumeAsync),
        CreateScheduleCommand("remove", "Deletes a schedule that no running application declares.", static schedules => schedules.RemoveAsync),
    };

    private static Command CreateScheduleCommand(
        string verb, string description, Func<JobScheduler, Func<string, CancellationToken, ValueTask<bool>>> getOperation) =>
        WithQueueAction(new(verb, description) { Queue, Schedule }, async (node, queue, cancellation) =>
        {
            var name = node.ParseResult.GetRequiredValue(Schedule);
            var operation = getOperation(queue.Schedules); // returns false if the schedule does not exist
            if (!await TranslateErrorsAsync(operation(name, cancellation)))
                throw new ToolException($"the work queue '{queue.Name}' has no schedule '{name}'; see 'mosaik jobs schedules list {CommandAdvice.FormatArguments(queue.Name)}'");
        });
}
