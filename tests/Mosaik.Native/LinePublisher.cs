using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Primitives;

namespace Mosaik.Native;

/// <summary>A state machine that enqueues each command as a job.</summary>
internal sealed class LinePublisher : IStateMachine<OrderLine, Unit, Unit>, IJobPublisher
{
    public UniqueId Signature => UniqueId.From("native publisher 1");

    public IEnumerable<string> WorkQueues => ["picking"];

    public void Apply(OrderLine command, in ApplyContext context) => context.Enqueue("picking", command);

    public Unit Query(Unit query) => query;
}
