using Mosaik.Quic.Streams;

namespace Mosaik.Simulation.Quic;

// The application's stream operations, driven by the conversation's script.
internal sealed partial class QuicEnd
{
    private readonly List<LiveStream> _streams = [];   // few at a time
    private readonly byte[] _buffer = new byte[16_384];
    private readonly int[] _toOpen = new int[2];
    private int _finished;

    private void OpenStreams(bool bidirectional)
    {
        ref var left = ref _toOpen[bidirectional ? 0 : 1];
        while (left > 0 && core.TryOpenStream(bidirectional, out var id))
        {
            left--;
            var stream = Add(id);
            Write(stream);
        }
    }

    private LiveStream Add(StreamId id)
    {
        var local = id.IsServerInitiated == isServer;
        var stream = new LiveStream(id,
            id.IsBidirectional || local ? conversation.ScriptOf(id, isServer) : null,
            id.IsBidirectional || !local ? conversation.ScriptOf(id, !isServer) : null);
        _streams.Add(stream);
        return stream;
    }

    private LiveStream Find(StreamId id)
    {
        var stream = _streams.Find(candidate => candidate.Id == id);
        Require(stream is not null, "streams arrive whole", $"event for {id}, which is not open");
        return stream!;   // required above
    }

    private void OnStreamEvent(in StreamEvent e)
    {
        switch (e.Kind)
        {
            case StreamEventKind.Opened:
                Require(e.Id.IsServerInitiated != isServer, "streams arrive whole", $"the peer opened our {e.Id}");
                Require(e.Id.Index < (ulong)conversation.Streams[Conversation.KindOf(!isServer, e.Id.IsBidirectional)],
                    "streams arrive whole", $"the peer never meant to open {e.Id}");
                var opened = Add(e.Id);
                StopIfDue(opened);
                Write(opened);
                break;
            case StreamEventKind.Readable:
                Read(Find(e.Id));
                break;
            case StreamEventKind.Writable:
                Write(Find(e.Id));
                break;
            case StreamEventKind.SendStopped:
                OnSendStopped(Find(e.Id), e.Code);
                break;
            case StreamEventKind.ResetReceived:
                OnResetReceived(Find(e.Id), e.Code);
                break;
            case StreamEventKind.StreamsAvailable:
                OpenStreams(e.Id.IsBidirectional);
                break;
            case StreamEventKind.Finished:
                var finished = Find(e.Id);
                Require(finished is { IsSendDone: true, IsReceiveDone: true }, "streams arrive whole", $"{e.Id} finished before its ends did");
                _streams.Remove(finished);
                _finished++;
                CloseWhenDone();
                break;
            default:
                Require(false, "streams arrive whole", $"unexpected {e.Kind}");
                break;
        }
    }

    private void OnSendStopped(LiveStream stream, ulong code)
    {
        Require(stream.Sending is { Ending: StreamEnding.Stopped } && code == StreamScript.CodeOf(stream.Id), "streams arrive whole",
            $"{stream.Id} stopped with {code} by a reader that never meant to");
        world.Loop.Faults.Count(FaultKind.StreamStop);
        stream.IsSendDone = true;
    }

    private void OnResetReceived(LiveStream stream, ulong code)
    {
        Require(stream.Receiving is { Ending: StreamEnding.Reset } && code == StreamScript.CodeOf(stream.Id), "streams arrive whole",
            $"{stream.Id} reset with {code} by a writer that never meant to");
        world.Loop.Faults.Count(FaultKind.StreamReset);
        Require(core.Read(stream.Id, _buffer).Status is StreamStatus.Aborted or StreamStatus.AlreadyClosed,
            "streams arrive whole", $"{stream.Id} can be read after its reset");
        stream.IsReceiveDone = true;
    }

    private void Write(LiveStream stream)
    {
        if (stream.IsSendDone || IsClosed || stream.IsPaused || stream.Sending is not { } script)
            return;
        var target = script.Ending == StreamEnding.Reset ? script.EndsAt : script.Length;
        while (stream.Written < target)
        {
            var slice = _buffer.AsSpan(0, Math.Min(Math.Min(script.Slice, target - stream.Written), _buffer.Length));
            for (var i = 0; i < slice.Length; i++)
                slice[i] = conversation.ByteAt(stream.Id, isServer, (ulong)(stream.Written + i));
            var (status, accepted, _) = core.Write(stream.Id, slice);
            if (status != StreamStatus.Open)
                return;   // the connection or stream is closed; an event follows
            stream.Written += accepted;
            if (accepted < slice.Length)
                return;   // Writable follows
            if (_random.NextDouble() < 0.01)
            {
                stream.IsPaused = true;
                Later(() =>
                {
                    stream.IsPaused = false;
                    Write(stream);
                });
                return;
            }
        }
        stream.IsSendDone = true;
        if (script.Ending == StreamEnding.Reset)
            core.Reset(stream.Id, StreamScript.CodeOf(stream.Id));
        else
            core.Finish(stream.Id);
    }

    private void Read(LiveStream stream)
    {
        if (stream.IsReceiveDone || stream.Receiving is not { } script)
            return;
        if (world.Loop.Now < conversation.Plan.ReadsFrom && !IsClosed)
        {
            ReadLater(stream);
            return;
        }
        if (!script.IsSlow || IsClosed)
        {
            while (ReadOnce(stream, script, _buffer.Length))
            {
            }
            return;
        }
        if (stream.IsReadScheduled)
            return;
        stream.IsReadScheduled = true;
        world.Loop.Faults.Count(FaultKind.SlowReader);
        Later(() =>
        {
            stream.IsReadScheduled = false;
            if (!stream.IsReceiveDone && ReadOnce(stream, script, 1 + (script.Length / 16)))
                Read(stream);
        });
    }

    /// <summary>Simulates an application that does not read for a long time, so that flow control must stop the peer.</summary>
    private void ReadLater(LiveStream stream)
    {
        if (stream.IsReadScheduled)
            return;
        stream.IsReadScheduled = true;
        world.Loop.Faults.Count(FaultKind.FullWindow);
        At(conversation.Plan.ReadsFrom, () =>
        {
            stream.IsReadScheduled = false;
            Read(stream);
        });
    }

    /// <summary>Reads and verifies one buffer. Returns false if no more data is available now.</summary>
    private bool ReadOnce(LiveStream stream, in StreamScript script, int most)
    {
        var buffer = _buffer.AsSpan(0, Math.Min(most, _buffer.Length));
        var (status, count, _) = core.Read(stream.Id, buffer);
        var fin = status == StreamStatus.Finished;
        if (status is StreamStatus.Aborted or StreamStatus.AlreadyClosed)
            return false;   // reset; the event is on its way
        for (var i = 0; i < count; i++)
        {
            if (buffer[i] != conversation.ByteAt(stream.Id, !isServer, (ulong)(stream.Read + i)))
                Require(false, "streams arrive whole", $"{stream.Id} differs at {stream.Read + i}");
        }
        stream.Read += count;
        Require(stream.Read <= (script.Ending == StreamEnding.Reset ? script.EndsAt : script.Length), "streams arrive whole",
            $"{stream.Id}: {stream.Read} bytes read, {script.Length} written");
        if (fin)
        {
            Require(script.Ending != StreamEnding.Reset && stream.Read == script.Length, "streams arrive whole",
                $"{stream.Id} ended at {stream.Read}, not at {script.Length}");
            stream.IsReceiveDone = true;
            return false;
        }
        StopIfDue(stream);
        return count == buffer.Length && !stream.IsReceiveDone;
    }

    private void StopIfDue(LiveStream stream)
    {
        if (IsClosed || stream.IsReceiveDone || stream.Receiving is not { Ending: StreamEnding.Stopped } script
            || stream.Read < script.EndsAt)
        {
            return;
        }
        stream.IsReceiveDone = true;
        core.StopSending(stream.Id, StreamScript.CodeOf(stream.Id));
    }

    /// <summary>Checks that all data was received, after the client closed because all of it was acknowledged.</summary>
    private void CheckAllArrived()
    {
        foreach (var stream in _streams)
        {
            if (stream.Receiving is { Ending: StreamEnding.Complete } script)
            {
                Require(stream.IsReceiveDone && stream.Read == script.Length, "streams arrive whole",
                    $"{stream.Id} was acknowledged up to {script.Length}, only {stream.Read} can be read");
            }
        }
    }
}
