using Microsoft.Extensions.Logging;
using Mosaik.Discovery.Driver.Readiness;
using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Jobs.Protocol.Clients;
using Mosaik.Primitives;

namespace Mosaik.Jobs.Driver.Clients;

/// <summary>
/// Reports whether a member has accepted a client of a work queue at its last attempt: through <c>When</c>, the readiness check and the
/// log. The client's loop writes the state, and any thread may read it.
/// </summary>
internal sealed class ClientStatusSource : IReadinessComponent
{
    // An election must not take the client's service out of its load balancer.
    private static readonly TimeSpan GracePeriod = TimeSpan.FromSeconds(5);

    private readonly GroupsContext _context;
    private readonly GroupId _id;
    private readonly ILogger _logger;
    private readonly ObservedValue<GroupStatus> _status;
    private volatile Outage? _outage;
    private bool _hasWarned;

    public ClientStatusSource(GroupsContext context, GroupId id, string name, bool affectsReadiness, ILogger logger, Func<ClientReply, Exception> createException)
    {
        (_context, _id, Name, AffectsReadiness, _logger) = (context, id, name, affectsReadiness, logger);
        _outage = new(new(ClientStatus.Offline, "it is connecting to a member"), context.Now);
        _status = new(new GroupStatus(CreateStatus(isOnline: false)), context.Scheduler) { Clock = context.TimeProvider, Describe = Describe };
        When = new GroupWhen(id, _status)
        {
            CreateNoReplicaException = () => QueueClient.CreateNoReplicaException(name),

            // A wait outlasts a missing ticket, as it does on a member, because the application may still be fetching the ticket.
            GetRefusal = _ => Failure is { Status: ClientStatus.UpgradePending or ClientStatus.Mismatch } refusal ? createException(refusal) : null,
        };
    }

    public string Kind => "client of the work queue";

    public string Name { get; }

    public bool AffectsReadiness { get; }

    public GroupWhen When { get; }

    /// <summary>The reason why the client is offline, or null if it is online.</summary>
    public ClientReply? Failure => _outage?.Failure;

    public void OnOnline()
    {
        (_outage, _hasWarned) = (null, false);
        Publish(CreateStatus(isOnline: true));
    }

    public void OnOffline(ClientReply failure)
    {
        var outage = _outage = new(failure, _outage?.Since ?? _context.Now);
        Publish(CreateStatus(isOnline: false));
        if (_hasWarned || (failure.Status == ClientStatus.Offline && _context.Now - outage.Since < GracePeriod))
            return;
        _hasWarned = true;
        JobsLog.ClientOffline(_logger, Name, failure.Message);
    }

    public void OnClosed()
    {
        Publish(CreateStatus(isOnline: false));
        _status.Fail(new GroupTerminatedException(_id, "the client was disposed, or its node has stopped."));
    }

    public ComponentReadiness CheckReadiness(ReadinessContext readinessContext)
    {
        if (_outage is not { } outage)
            return ComponentReadiness.Ready;
        var wasOnline = _status.Current.OnlineTransitionCount > 0;
        return wasOnline && _context.Now - outage.Since < GracePeriod
            ? ComponentReadiness.Ready
            : ComponentReadiness.NotReady($"is offline: {outage.Failure.Message}") with { AffectsAllReplicas = wasOnline };
    }

    private static RaftStatus CreateStatus(bool isOnline) => new() { State = RaftState.Running, IsOnline = isOnline, IsAuthorized = true, Voters = [] };

    private string Describe() => $"The {Kind} \"{Name}\" is {(Failure is { } failure ? $"offline: {failure.Message}" : "online")}.";

    private void Publish(in RaftStatus status) => _status.Publish(_status.Current.WithCoreStatus(status));

    private sealed record Outage(ClientReply Failure, TimeSpan Since);
}
