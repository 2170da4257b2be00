using Mosaik.Quic.Streams;

namespace Mosaik.Simulation.Quic;

/// <summary>The application's state of one stream.</summary>
internal sealed class LiveStream(StreamId id, StreamScript? sending, StreamScript? receiving)
{
    public StreamId Id { get; } = id;

    /// <summary>The script for sending, or null for a receive-only stream.</summary>
    public StreamScript? Sending { get; } = sending;

    /// <summary>The script for receiving, or null for a send-only stream.</summary>
    public StreamScript? Receiving { get; } = receiving;

    public int Written { get; set; }

    public int Read { get; set; }

    public bool IsSendDone { get; set; } = sending is null;

    public bool IsReceiveDone { get; set; } = receiving is null;

    public bool IsPaused { get; set; }

    public bool IsReadScheduled { get; set; }
}
