namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>
/// When the parts of one message are worth telling of (docs/protocol/groups.md#slow-links): not those of a message that is through at
/// once, and then a few times per heartbeat.
/// </summary>
internal sealed class MessageProgress(ConsensusOptions options)
{
    private const int PerHeartbeat = 4;

    private TimeSpan? _toldAt;

    /// <summary>A part has moved, and more is to come. Whether to tell.</summary>
    public bool OnPart(TimeSpan now)
    {
        var isDue = now - (_toldAt ??= now) >= options.HeartbeatInterval / PerHeartbeat;
        if (isDue)
            _toldAt = now;
        return isDue;
    }

    /// <summary>The message is through.</summary>
    public void OnWhole() => _toldAt = null;
}
