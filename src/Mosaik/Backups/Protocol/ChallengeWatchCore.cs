namespace Mosaik.Backups.Protocol;

/// <summary>
/// Decides from the answers to a restore's challenge whether a cluster is running, even an idle one (docs/protocol/continuous-backup.md#challenges).
/// Silence counts only while this node sees its challenge in the store, because an outage of the store also silences a running cluster.
/// </summary>
internal sealed class ChallengeWatchCore
{
    public static readonly TimeSpan ObservationInterval = TimeSpan.FromSeconds(0.5);

    /// <summary>The pause after an answer. The answer must still be deleted between two polls, or the cluster takes the challenge for abandoned.</summary>
    public static readonly TimeSpan PauseAfterAnswer = ChallengeRules.PollInterval - ObservationInterval;

    // The first wait covers two polls. A cluster that has answered must stay silent for longer, because it may only be restarting.
    private static readonly TimeSpan FirstWait = (2 * ChallengeRules.PollInterval) + TimeSpan.FromSeconds(0.5), WaitAfterAnswer = TimeSpan.FromSeconds(30);

    // A slow observation counts for at most MaxStep. After a stall, the other cluster may still be waiting for a request to time out.
    private static readonly TimeSpan MaxStep = TimeSpan.FromSeconds(3), StallTime = TimeSpan.FromSeconds(15);

    // The silence that is still required, in general and from each process that has answered. A listing bounds the number of processes.
    private readonly SortedDictionary<string, TimeSpan> _responders = new(StringComparer.Ordinal);
    private TimeSpan _remaining = FirstWait;
    private TimeSpan? _observedAt;

    /// <summary>Records that the challenge and the flag are in the store from now on.</summary>
    public void OnPosted(TimeSpan now) => _observedAt = now;

    /// <summary>Records a listing, and whether the challenge and the flag were still in the store.</summary>
    public void Observe(IEnumerable<string> responders, bool isPosted, TimeSpan now)
    {
        if (now - _observedAt >= StallTime)
            OnFailure();
        if (isPosted && now - _observedAt is { } elapsed)
        {
            var step = elapsed < MaxStep ? elapsed : MaxStep;
            _remaining -= step;
            foreach (var responder in _responders.Keys.ToList())
            {
                if ((_responders[responder] -= step) <= TimeSpan.Zero)
                    _responders.Remove(responder);
            }
        }

        _observedAt = isPosted ? now : null;
        foreach (var responder in responders)
            _responders[responder] = WaitAfterAnswer;
    }

    /// <summary>Starts the unfinished waits again.</summary>
    public void OnFailure()
    {
        _observedAt = null;
        if (_remaining > TimeSpan.Zero)
            _remaining = FirstWait;
        foreach (var responder in _responders.Keys.ToList())
            _responders[responder] = WaitAfterAnswer;
    }

    /// <param name="isConnected">Whether a process is a peer of this node. Its announcements then protect its groups, so its answer is ignored.</param>
    public WriterActivity GetActivity(Func<string, bool> isConnected)
    {
        if (!_responders.Keys.All(isConnected))
            return WriterActivity.Live;
        return _remaining > TimeSpan.Zero ? WriterActivity.Unknown : WriterActivity.Silent;
    }
}
