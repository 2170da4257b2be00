using Mosaik.Quic;

namespace Mosaik.Relay.Protocol;

/// <summary>
/// One end of an open connection, a node's or a relay's: what it writes next, and whether anybody is at the other end.
/// </summary>
/// <param name="datagrams">What waits for the connection.</param>
/// <param name="random">Fills pings.</param>
/// <param name="silence">After how long without anything from the other end it is pinged.</param>
/// <param name="writeTimeout">How long the other end may take to accept a message.</param>
internal sealed class RelayLink(RelaySendQueue datagrams, RandomSource random, TimeSpan silence, TimeSpan writeTimeout)
{
    // Answers to pings, and news. Who asks more often than it reads gets no answer.
    private const int MaxControl = 16;

    private const int MaxMalformed = 16;

    private static readonly TimeSpan PongTimeout = TimeSpan.FromSeconds(5);

    private readonly Queue<RelayMessage> _control = new();
    private TimeSpan _pingAt = TimeSpan.MaxValue;
    private TimeSpan? _answerBy;
    private TimeSpan? _writtenBy;
    private int _malformed;

    /// <summary>When <see cref="HandleTimeout"/> has something to do, at the latest.</summary>
    public TimeSpan NextTimeout => _writtenBy < (_answerBy ?? _pingAt) ? _writtenBy.Value : _answerBy ?? _pingAt;

    /// <summary>Whether something waits to be written.</summary>
    public bool IsEmpty => _control.Count == 0 && datagrams.Count == 0;

    /// <summary>Sends a ping when it is due.</summary>
    /// <returns>Why the connection is dead; null if it is not.</returns>
    public string? HandleTimeout(TimeSpan now)
    {
        if (now >= _writtenBy)
            return $"it has not accepted any data for {writeTimeout.TotalSeconds} s";
        if (now >= _answerBy)
            return $"it has not answered a ping for {PongTimeout.TotalSeconds} s";
        if (_answerBy is null && now >= _pingAt)
            Ping(now);
        return null;
    }

    /// <summary>Asks whether the other end is there.</summary>
    public void Ping(TimeSpan now)
    {
        Span<byte> data = stackalloc byte[RelayFrame.PingLength];
        random.Fill(data);
        Send(RelayFrameWriter.Ping(data));
        _answerBy = now + PongTimeout;
    }

    /// <summary>The other end may be gone: a ping is due now.</summary>
    public void Doubt(TimeSpan now) => _pingAt = now;

    /// <summary>Sends a frame before all datagrams.</summary>
    public void Send(ReadOnlySpan<byte> frame)
    {
        if (_control.Count < MaxControl)
            _control.Enqueue(RelayMessage.Of(frame));
    }

    /// <summary>What to write next. The caller says <see cref="Written"/> when the other end has taken it.</summary>
    public bool TryTake(TimeSpan now, out RelayMessage message)
    {
        if (!_control.TryDequeue(out message) && !datagrams.TryTake(now, out message))
            return false;
        _writtenBy = now + writeTimeout;
        return true;
    }

    /// <summary>What was taken has been written.</summary>
    public void Written() => _writtenBy = null;

    /// <summary>Something has come, whatever it is: the other end lives.</summary>
    public void ReceiveAny(TimeSpan now)
    {
        _pingAt = now + silence;
        _answerBy = null;
    }

    /// <summary>Answers a frame if it is a ping.</summary>
    public void Answer(RelayFrame frame)
    {
        if (frame.Type == RelayFrameType.Ping)
            Send(RelayFrameWriter.Pong(frame.Payload));
    }

    /// <summary>Something has come that cannot be read.</summary>
    /// <returns>Why the connection is given up; null if it is not.</returns>
    public string? ReceiveMalformed() =>
        ++_malformed > MaxMalformed ? $"more than {MaxMalformed} of its frames were malformed" : null;

    /// <summary>The connection has ended. Datagrams wait for the next one.</summary>
    public void End()
    {
        while (_control.TryDequeue(out var message))
            message.Release();
    }
}
