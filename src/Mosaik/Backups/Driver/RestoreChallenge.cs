using Mosaik.Backups.Protocol;
using Mosaik.Groups;
using Mosaik.Waiting;

namespace Mosaik.Backups.Driver;

/// <summary>
/// Asks through the destination whether the cluster that wrote it is still running. All groups of the node share one challenge, and
/// <see cref="ChallengeWatchCore"/> judges the answers. Thread-safe.
/// </summary>
internal sealed class RestoreChallenge(NetworkGroups groups, BackupReader destination)
{
    private readonly BackupClient _client = destination.Client.UnencryptedClient;
    private readonly Signal _startSignal = new(groups.Context.Scheduler, groups.Context.TimeProvider);
    private readonly Lock _lock = new();
    private readonly ChallengeWatchCore _core = new();
    private volatile BackupException? _error;
    private volatile bool _hasEnded;

    /// <summary>The failure of the latest attempt to ask, or null.</summary>
    public BackupException? Error => _error;

    /// <summary>Whether the restore is refused even after silence. The challenge then only tells the operator about a running cluster.</summary>
    public bool IsRefused { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Whether the node has data. It then belongs to the running cluster, or to a restore that has already passed its challenge.</summary>
    public bool HasJoined => _hasEnded || groups.Drivers.Any(static driver => driver is { Backup: not null, Status.Current.Core: { CanVote: true, History: not null } });

    /// <summary>Returns what the answers have shown so far. The first call posts the challenge.</summary>
    public WriterActivity Ask()
    {
        if (HasJoined)
            return WriterActivity.Silent;
        _startSignal.Set();
        lock (_lock)
            return _core.GetActivity(IsConnected);
    }

    /// <summary>Keeps the challenge in the store until the node has data, because a cluster can also return while the backup is loading.</summary>
    public async Task RunAsync(CancellationToken stopToken)
    {
        try
        {
            await _startSignal.WaitAsync(Timeout.InfiniteTimeSpan, stopToken).ConfigureAwait(false);
            var directory = ChallengeRules.GetDirectory(groups.Context.Random.NextUInt64());
            while (!HasJoined)
            {
                // A refused restore can run for weeks, and the store charges for each listing.
                var isRefused = await ObserveAsync(directory, stopToken).ConfigureAwait(false) || IsRefused;
                await _client.DelayAsync(isRefused ? ChallengeWatchCore.PauseAfterAnswer : ChallengeWatchCore.ObservationInterval, stopToken).ConfigureAwait(false);
            }

            _hasEnded = true; // the ChallengeResponder of this node's cluster deletes the objects
        }
        catch (OperationCanceledException)
        {
            // The node is stopping.
        }
    }

    /// <returns>Whether another cluster has answered.</returns>
    private async Task<bool> ObserveAsync(string directory, CancellationToken stopToken)
    {
        try
        {
            var challenge = ChallengeRules.GetChallengeName(directory);
            var names = await _client.ListAsync(directory, ChallengeRules.MaxListedObjects, stopToken).ConfigureAwait(false);
            var isPosted = names.Contains(challenge) && await _client.ExistsAsync(ChallengeRules.Flag, stopToken).ConfigureAwait(false);
            lock (_lock)
                _core.Observe(names.Select(ChallengeRules.ParseResponder).OfType<string>(), isPosted, groups.Context.Now);

            // A running cluster answers again once its answer is deleted.
            var answers = names.FindAll(name => ChallengeRules.ParseResponder(name) is { } responder && !IsConnected(responder));
            foreach (var answer in answers)
                await _client.DeleteAsync(answer, stopToken).ConfigureAwait(false);
            if (!isPosted)
            {
                await _client.WriteAsync(challenge, body: default, stopToken).ConfigureAwait(false);
                await _client.WriteAsync(ChallengeRules.Flag, body: default, stopToken).ConfigureAwait(false);
                lock (_lock)
                    _core.OnPosted(groups.Context.Now);
            }

            _error = null;
            return answers.Count > 0;
        }
        catch (BackupException error)
        {
            _error = error;
            lock (_lock)
                _core.OnFailure();
            return false;
        }
    }

    // Another service of this cluster may share the destination. A restore ignores the announcements in a peer entry that predates this
    // process, so such an entry must not excuse an answer either.
    private bool IsConnected(string process)
    {
        var discovery = groups.Context.Discovery.Driver;
        return discovery.State.SignedEntries.Values.Any(entry =>
            entry.Version.Update >= discovery.Local.ProcessStartMs && ChallengeRules.GetProcessName(entry.Id, entry.Version.Start) == process);
    }
}
