using Microsoft.Extensions.Logging;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Networking.Driver;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>Logs the long waits for the conditions of one group. Thread-safe.</summary>
internal sealed class GroupWaits(GroupsContext context, ObservedValue<GroupStatus> status)
{
    public WaitLog Log { get; } = new(context.TimeProvider, context.Logger);

    /// <summary>Lets the group's collection report a wait with its own events. Returns false to leave the report to the group.</summary>
    public Func<bool>? TryReportAsOwner { get; set; }

    public IDisposable Watch() => Log.WatchAmongMany(() =>
    {
        if (TryReportAsOwner?.Invoke() != true)
            Log.Report(ChooseLevel(), status.Describe);
    });

    private LogLevel ChooseLevel()
    {
        // A group that is suspended or lacks a ticket has logged its own warning.
        if (status.Current is { IsOnline: true } or { Suspension: not null } or { IsAuthorized: false })
            return LogLevel.Debug;

        // All groups go offline together, so a node with many groups reports only one of them per second.
        var hasManyGroups = context.Definitions.Count > DefinitionRegistry.MaxUnbatchedGroups;
        return hasManyGroups && !context.LogLimiter.ShouldLog(nameof(GroupWaits), out _) ? LogLevel.Debug : context.WaitingLogLevel;
    }
}
