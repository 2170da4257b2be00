using Mosaik.Waiting;

namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>
/// Numbers what a node says in a broadcast, and remembers the last of it for listeners that come a moment late, or come back
/// (docs/protocol/streams.md#broadcasts).
/// </summary>
/// <param name="session">Drawn at random.</param>
internal sealed class SpeakerCore(ulong session)
{
    public const int MaxRecentDatums = 4096;
    public const int MaxRecentBytes = 1024 * 1024;

    /// <summary>What is older is no news any more.</summary>
    public static readonly TimeSpan MaxRecentAge = TimeSpan.FromSeconds(30);

    private readonly Queue<(byte[] Message, TimeSpan SaidAt)> _recent = new();
    private long _recentBytes;
    private ulong _last;
    private TimeSpan _forgottenSaidAt;

    /// <summary>Gives a datum its number.</summary>
    /// <param name="message">Room for the header, and the datum. It is kept.</param>
    /// <param name="now">The time.</param>
    public void Say(byte[] message, TimeSpan now)
    {
        new SpeechHeader(SpeechKind.Datum, ++_last).Write(message);
        _recent.Enqueue((message, now));
        _recentBytes += message.Length;
        Forget(now);
    }

    /// <summary>What a new connection begins with.</summary>
    public List<byte[]> Open(TimeSpan now)
    {
        Forget(now);
        var number = _last - (ulong)_recent.Count;
        List<byte[]> messages = [new SpeechHeader(SpeechKind.Opening, number, number == 0 ? default : now - _forgottenSaidAt, session).Encode()];
        foreach (var (message, saidAt) in _recent)
            messages.Add(new SpeechHeader(SpeechKind.Repetition, ++number, now - saidAt).Encode(message.AsSpan(SpeechHeader.DatumLength)));
        return messages;
    }

    /// <summary>What a connection ends with when nothing more is said.</summary>
    public byte[] Close() => new SpeechHeader(SpeechKind.Farewell, _last).Encode();

    private void Forget(TimeSpan now)
    {
        while (_recent.TryPeek(out var oldest)
            && (_recent.Count > MaxRecentDatums || _recentBytes > MaxRecentBytes || now - oldest.SaidAt > MaxRecentAge))
        {
            _recent.Dequeue();
            _recentBytes -= oldest.Message.Length;
            _forgottenSaidAt = oldest.SaidAt;
        }

        Invariant.Holds((ulong)_recent.Count <= _last && _recentBytes is >= 0 and <= MaxRecentBytes);
    }
}
