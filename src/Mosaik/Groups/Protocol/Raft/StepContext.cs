using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>The input that a core is working on: its time, and what follows from it.</summary>
internal sealed class StepContext(BondTable bonds)
{
    /// <summary>The time of the input.</summary>
    public TimeSpan Now { get; private set; }

    /// <summary>What the owner of the core will have to do.</summary>
    public RaftEffects Effects { get; private set; } = new();

    public void Begin(TimeSpan now, RaftEffects effects)
    {
        Invariant.Holds(now >= Now);
        (Now, Effects) = (now, effects);
    }

    /// <summary>
    /// An answer names the bond on which it was asked for. On the next one, to another process, it would count as an answer to that.
    /// </summary>
    public void Send(BondView to, SharedFrame frame, FrameKind kind = FrameKind.Message) =>
        Effects.Frames.Add(new OutgoingFrame(to.Number, IsForAll: false, frame, kind));

    public void Send(PeerId to, SharedFrame frame, FrameKind kind = FrameKind.Message)
    {
        if (bonds.Find(to) is { } bond)
            Send(bond, frame, kind);
        else
            frame.Release();
    }

    public void Broadcast(SharedFrame frame, FrameKind kind = FrameKind.Message)
    {
        if (bonds.Count == 0)
            frame.Release();
        else
            Effects.Frames.Add(new OutgoingFrame(bonds.Newest, IsForAll: true, frame, kind));
    }

    public void Raise(RaftEvent item) => Effects.Events.Add(item);

    public void Fail(object call, OfflineOutcome outcome, OfflineReason reason) =>
        Effects.Commands.Add(new CommandCompletion(call, new(outcome, reason), null));
}
