using System.Diagnostics.Metrics;
using Microsoft.Extensions.Logging;
using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Functions.Protocol;
using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Protocols.Driver;
using Mosaik.Quotas.Driver;
using Mosaik.Quotas.Protocol;
using Mosaik.Streams.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Functions.Driver;

/// <summary>The services that the handlers and callers of a node share.</summary>
internal sealed class FunctionsContext(ProtocolsSubsystem protocols, ILogger logger) : ModuleContext(protocols.Discovery, WireProtocol.Functions, logger)
{
    /// <summary>The interval at which failure detection and expirations are evaluated while any function is in use.</summary>
    public static readonly TimeSpan TickInterval = TimeSpan.FromMilliseconds(250);

    public required DatumFormat DefaultFormat { get; init; }

    public bool UsesReadYourWrites { get; init; }

    public required Meter Meter { get; init; }

    public required NodeBudget Budget { get; init; }

    /// <summary>The node's zone, or an empty string if it is unknown.</summary>
    public required string Zone { get; init; }

    /// <summary>The name that peers show in their messages, or an empty string.</summary>
    public required string SharedName { get; init; }

    /// <summary>The memory of the calls that this node's handlers run.</summary>
    public Usage RunningMemory => new(Budget.RunningCalls.Bytes, CallMemory.GetRunningLimit(Budget.MaxWorkBytes));

    /// <summary>The memory of the requests of this node's unfinished calls.</summary>
    public Usage PendingMemory => new(Budget.PendingCalls.Bytes, CallMemory.GetPendingLimit(Budget.MaxWorkBytes));

    public LocalNode Node { get; } = protocols.Node;

    /// <summary>Wakes the subsystem's loop.</summary>
    public Signal Changed { get; } = new(protocols.Scheduler, protocols.Time);

    public TaskSet Tasks { get; } = new(protocols.Scheduler);

    /// <summary>Starts a task that may run access rules or resume the application, and that must therefore stay off the standby thread.</summary>
    public void StartApplicationCode(Func<Task> body) => Tasks.Start(async () =>
    {
        try
        {
            await Scheduler.StartApplicationCode(body).ConfigureAwait(false);
        }
        catch (Exception error)
        {
            Node.Fail("functions", error);
        }
    });

    public LinkAuthorizer CreateAuthorizer(string function, IReadOnlyList<Func<PeerInfo, bool>> rules, IReadOnlyList<ITicketValidator> tickets) =>
        new LinkAuthorizer(protocols, $"of the function '{function}'", PeerPredicate.All(rules), tickets);

    /// <summary>Whether the result of the access rules still applies to a peer.</summary>
    public bool IsCurrent(LinkAuthorizer.LinkAuthorization authorization, PeerEntry entry) =>
        ReferenceEquals(authorization.Entry, entry) && !authorization.DependsOnRtt
        && (authorization.ValidUntil.Time is null || !authorization.ValidUntil.IsExpired(TimeProvider.GetUtcNow()));
}
