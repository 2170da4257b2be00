using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Primitives;

namespace Mosaik.Tests.Jobs;

/// <summary>A release that counts its commands, and declares no outbox.</summary>
internal class CommandCounter : IStateMachine<string, Unit, int, int>
{
    public int State { get; set; }

    public UniqueId Signature { get; init; } = UniqueId.From("counter v1");

    public Action<string, ApplyContext>? OnApply { get; init; }

    public virtual IStateSync StateSync => new LogReplaySync(typeof(CommandCounter));

    public int Apply(string command, in ApplyContext context)
    {
        OnApply?.Invoke(command, context);
        return ++State;
    }

    public int Query(Unit query) => State;
}

/// <summary>A release that enqueues each command as a job, and keeps its whole log.</summary>
internal class Publisher : CommandCounter, IJobPublisher
{
    public Publisher() => OnApply = (command, context) =>
    {
        foreach (var queue in WorkQueues)
            context.Enqueue(queue, command, new() { Key = "all" });
    };

    public IEnumerable<string> WorkQueues { get; init; } = ["trades"];
}

internal sealed class TypedPublisher : Publisher, ISnapshotable<int>
{
    public override IStateSync StateSync => new SnapshotSync(typeof(CommandCounter)) { RetainedCommands = 2 };
}

internal sealed class TypedCommandCounter : CommandCounter, ISnapshotable<int>
{
    public override IStateSync StateSync => new SnapshotSync(typeof(CommandCounter)) { RetainedCommands = 2 };
}

internal sealed class HandwrittenPublisher : Publisher, ISnapshotable
{
    public override IStateSync StateSync => new SnapshotSync(typeof(CommandCounter)) { RetainedCommands = 2 };

    // The first chunk looks like a chunk of the outbox.
    public IEnumerable<ReadOnlyMemory<byte>> Save() =>
        State == 0 ? [BitConverter.GetBytes(0)] : [Mosaik.Groups.Protocol.OutboxHeader.Marker.ToArray(), BitConverter.GetBytes(State)];

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        State = BitConverter.ToInt32(pieces[^1].Span);
        Assert.Equal(State == 0 ? 1 : 2, pieces.Count);
    }
}
