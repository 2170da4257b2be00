using Mosaik.Backups.Protocol;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Backups.Driver;

/// <summary>
/// Shows a restore elsewhere that this cluster is running, by the <see cref="ChallengeRules"/>. Only the leader of the first group polls the
/// store, so the requests grow neither with the groups nor with the replicas.
/// </summary>
internal sealed class ChallengeResponder(NetworkGroups groups, BackupReader destination)
{
    private static readonly TimeSpan LeadershipInterval = TimeSpan.FromSeconds(1);

    private readonly BackupClient _client = destination.Client.UnencryptedClient with { FirstTimeout = ChallengeRules.FirstTimeout };

    public async Task RunAsync(CancellationToken stopToken)
    {
        try
        {
            while (true)
            {
                var first = groups.Drivers.Where(static driver => driver is { Backup: not null, Status.Current.Core: { CanVote: true, Leader: not null } })
                    .MinBy(static driver => driver.GroupId);
                var ledGroup = first is { Status.Current.Core.IsLeader: true } ? first.Backup : null;
                if (ledGroup is not null)
                    await PollAsync(ledGroup, stopToken).ConfigureAwait(false);
                await _client.DelayAsync(ledGroup is null ? LeadershipInterval : ChallengeRules.PollInterval, stopToken).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // The node is stopping.
        }
    }

    private async Task PollAsync(GroupBackup group, CancellationToken stopToken)
    {
        var context = groups.Context;
        try
        {
            // A cluster that was given another cluster's destination by mistake must not prevent that cluster's restore.
            if (!await _client.ExistsAsync(ChallengeRules.Flag, stopToken).ConfigureAwait(false)
                || await new BackupReader(_client).ReadOwnerAsync(stopToken).ConfigureAwait(false) is not { } owner
                || !owner.Matches((UniqueId)context.NetworkId, context.Cluster.GetLocalIds()))
                return;
            var names = await _client.ListAsync(ChallengeRules.Prefix, ChallengeRules.MaxListedObjects, stopToken).ConfigureAwait(false);
            var (answers, obsolete) = ChallengeRules.Respond(names, ChallengeRules.GetProcessName(context.LocalId, context.Discovery.Driver.Local.ProcessStartMs));
            foreach (var batch in answers.Chunk(BackupReader.MaxParallelRequests))
                await Task.WhenAll(batch.Select(name => _client.WriteAsync(name, body: default, stopToken))).ConfigureAwait(false);
            foreach (var batch in obsolete.Chunk(BackupReader.MaxParallelRequests))
                await Task.WhenAll(batch.Select(name => _client.DeleteAsync(name, stopToken))).ConfigureAwait(false);
        }
        catch (BackupException error)
        {
            group.LogFailure(error);
        }
    }
}
