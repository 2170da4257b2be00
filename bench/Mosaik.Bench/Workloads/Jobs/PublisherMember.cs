using System.Net;
using System.Threading.Channels;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Primitives;

namespace Mosaik.Bench.Workloads.Jobs;

/// <summary>
/// A replica of a persistent state machine that enqueues each command as a job. The leader executes the commands, and also runs the worker.
/// With one command in flight, a call lasts until the worker has its job.
/// </summary>
internal sealed class PublisherMember : ConsensusMember
{
    public const string Role = "publisher-member";

    private const string QueueName = "bench";

    // The bound makes the rate one that the queue and its worker can sustain.
    private readonly Channel<bool> _unhandled = Channel.CreateBounded<bool>(4096);

    // OpenAsync sets these.
    private DiskFolder _folder = null!;
    private Network _network = null!;
    private WorkQueue<byte[]> _queue = null!;
    private Group<byte[], Unit, long> _group = null!;
    private byte[] _command = [];
    private Task? _worker;
    private volatile TaskCompletionSource? _handled;

    protected override bool HasBacklog => _unhandled.Reader.Count > 0;

    protected override async Task OpenAsync(IPEndPoint localEndPoint, IPEndPoint[] all)
    {
        (_folder, _command) = (new DiskFolder(), new byte[Plan.Size - 1]);
        _network = await Network.StartAsync("bench", NodeOptions.Create(localEndPoint, all, _folder.Path));
        _queue = _network.Jobs.WorkQueue<byte[]>(QueueName);
        _group = _network.Groups.Join(GroupKey.FromSecret("bench"), new PublishingMachine());
        await _queue.When.RosterComplete();
        await _group.When.RosterComplete();
    }

    protected override async Task WaitForLeadershipAsync(CancellationToken cancellationToken)
    {
        await _group.When.IsLeader().WaitAsync(cancellationToken);
        _worker ??= _queue.ProcessAsync(HandleAsync, new() { Concurrency = 128 }, cancellationToken);
    }

    protected override async ValueTask ExecuteAsync(ReadOnlyMemory<byte> command)
    {
        var handled = Plan.InFlight == 1 ? _handled = new(TaskCreationOptions.RunContinuationsAsynchronously) : null;
        await _unhandled.Writer.WriteAsync(true);
        await _group.ExecuteAsync(_command);
        if (handled is not null)
            await handled.Task.WaitAsync(TimeSpan.FromSeconds(30));
    }

    protected override bool IsLossOfLeadership(Exception failure) => false; // two workers would not see each other's backlog

    protected override async ValueTask CloseAsync()
    {
        await _network.DisposeAsync();
        await (_worker ?? Task.CompletedTask).WaitAsync(CancellationToken.None);
        _folder.Dispose();
    }

    private Task HandleAsync(Job<byte[]> job, CancellationToken stop)
    {
        _unhandled.Reader.TryRead(out _);
        _handled?.TrySetResult();
        return Task.CompletedTask;
    }

    [WireName("mosaik_bench::Publishing")]
    private sealed class PublishingMachine : IStateMachine<byte[], Unit, long>, ISnapshotable, IJobPublisher
    {
        private long _count;

        public UniqueId Signature => UniqueId.From("bench publishing 1");

        public IStateSync StateSync => new SnapshotSync(GetType());

        public IEnumerable<string> WorkQueues => [QueueName];

        public void Apply(byte[] command, in ApplyContext context)
        {
            _count++;
            context.Enqueue(QueueName, command);
        }

        public long Query(Unit query) => _count;

        public IEnumerable<ReadOnlyMemory<byte>> Save() => [BitConverter.GetBytes(_count)];

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => _count = BitConverter.ToInt64(pieces[0].Span);
    }
}
