using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Options;
using Mosaik.Groups;
using Mosaik.Hosting.Driver;
using Mosaik.Orleans.Protocol;
using Mosaik.Primitives;
using Mosaik.Services.Protocol;
using Mosaik.Waiting;
using Orleans.Configuration;

namespace Mosaik.Orleans.Driver;

/// <summary>
/// The local member of the Raft group that replicates an Orleans cluster's membership table. During a leader change, calls wait for the new
/// leader, up to the configured timeout.
/// </summary>
internal sealed class MembershipGroup : IAsyncDisposable, IDisposable
{
    private const int MaxCommandBytes = 32 * 1024;

    // PartitionHazard completes the error message "both sides of a network partition could ...".
    private static readonly DataType MembershipDataType = new("membership-table") { PartitionHazard = "form their own cluster" };

    private readonly Group<MembershipCommand, MembershipQuery, MembershipSnapshot, MembershipReply> _group;
    private readonly TimeProvider _time;
    private readonly CallOptions _callOptions;

    public MembershipGroup(Network network, ClusterOptions cluster, MosaikClusteringOptions options, GroupRole role)
    {
        var replication = options.Replication?.Invoke(options.BaseReplicationOptions) ?? options.BaseReplicationOptions;
        // The timeout is also the default quorum hold: how long a stopping silo stays in the group to preserve the quorum.
        replication = replication.WithQuorumHold(options.Timeout, nameof(MosaikClusteringOptions));
        if (role == GroupRole.Learner) // an Orleans client, which does not count toward the quorum
            replication = replication with { Role = role, IsStored = false };
        var groupOptions = MembershipDataType.CreateGroupOptions(cluster.ClusterId, replication, network.Groups.DefaultSafety);
        _time = network.TimeProvider;
        _callOptions = new CallOptions { Timeout = options.Timeout };
        ClusterId = cluster.ClusterId;
        NodeId = network.Local.Id.ToString(null, null);
        var name = UniqueId.From("mosaik.net/orleans").Derive(cluster.ServiceId).Derive(cluster.ClusterId);
        // RepeatableCalls deduplicates retried commands. ListsRunningProcesses excludes the table from backups.
        _group = network.Groups.Join(
            GroupKey.FromName(name),
            static () => new MembershipMachine(), // a factory lets a client start over if the silos bootstrap a new table
            groupOptions with { Name = "orleans", RepeatableCalls = true, MaxCommandBytes = MaxCommandBytes, ListsRunningProcesses = true });
    }

    public string ClusterId { get; }

    public string NodeId { get; }

    public DateTimeOffset Now => _time.GetUtcNow();

    public GroupWhen When => _group.When;

    public static MembershipGroup Create(IServiceProvider services, GroupRole role)
    {
        var options = services.GetRequiredService<IOptions<MosaikClusteringOptions>>().Value;
        var network = services.RequireNode("UseMosaikClustering()", options.NodeKey);
        return new MembershipGroup(network, services.GetRequiredService<IOptions<ClusterOptions>>().Value, options, role);
    }

    /// <summary>Executes a command exactly once across leader changes, so that an applied write is never reported as a conflict.</summary>
    public async Task<MembershipReply> ExecuteAsync(MembershipCommand command, CancellationToken cancellationToken) =>
        (await TranslateErrorsAsync(_group.ExecuteOnceAsync(command, null, _callOptions, cancellationToken)).ConfigureAwait(false)).Reply;

    public async Task<MembershipSnapshot> ReadAsync(string? silo, Consistency consistency, CancellationToken cancellationToken) =>
        (await TranslateErrorsAsync(_group.QueryAsync(new MembershipQuery(silo), consistency, _callOptions, cancellationToken)).ConfigureAwait(false)).Result;

    public ValueTask DisposeAsync() => _group.DisposeAsync();

    public void Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    private async ValueTask<T> TranslateErrorsAsync<T>(ValueTask<T> call)
    {
        try
        {
            return await call.ConfigureAwait(false);
        }
        catch (MosaikException error) when (error is GroupOfflineException { Reason: not OfflineReason.ReplyLost } or GroupQueryOfflineException<MembershipQuery>)
        {
            throw new TimeoutException(
                $"No quorum of the silos that store the membership table responded within {_callOptions.Timeout}. "
                + "Check that the number of running silos matches Mosaik:Replicas.", error);
        }
    }
}
