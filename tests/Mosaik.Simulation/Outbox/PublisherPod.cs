using System.Net;
using Mosaik.Backups.Driver;
using Mosaik.Groups;
using Mosaik.Jobs;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Outbox;

/// <summary>A node with a state machine that publishes its commands, and with their queue.</summary>
internal sealed record PublisherPod(Network Node, IPAddress Address, NodeDisk? Disk, WorkQueue<int> Queue, Group<int, Unit, int[]> Book)
{
    public const int JobsPerCommand = 2, KeyCount = 3;

    public static GroupKey Key { get; } = GroupKey.FromSecret(UniqueId.From("numbers"));

    public bool IsHealthy => Node.Groups.Drivers.All(static driver => driver.Status.Current is { IsOnline: true, IsVoterSetComplete: true })
        && Book.Driver.Status.Current.Core.ActiveLevel > 1 && Node.CheckReadiness().IsReady;

    public TimeSpan BackupLag => Node.Groups.Context.Backup?.GetStatus(Node.Groups.Drivers).Groups.Max(static group => group.Lag) ?? TimeSpan.Zero;

    public bool IsDrained => Book.Driver.Context.Outbox is { Bytes: 0 } && Queue.GetStatistics().ConsumerGroups is [{ Waiting: 0, Delayed: 0, Running: 0 }];

    public static IEnumerable<int> GetJobs(int command) => Enumerable.Range(JobsPerCommand * command, JobsPerCommand);

    public static PublisherPod Open(Network node, IPAddress address, NodeDisk? disk, int queueBytes, GroupOptions options) => new(
        node, address, disk, node.Jobs.WorkQueue<int>("trades", new() { MaxBytes = queueBytes, Lease = TimeSpan.FromSeconds(2), ConsumerGroups = ["clearing"] }),
        node.Groups.Join(Key, static () => new Publisher(), options));

    public override string ToString() => $"{Address} {Node.CheckReadiness()}, outbox {Book.Driver.Context.Outbox?.Bytes}, {Queue.GetStatistics()}";

    private sealed class Publisher : IStateMachine<int, Unit, int[]>, ISnapshotable<List<int>>, IJobPublisher
    {
        public List<int> State { get; set; } = [];

        public UniqueId Signature => UniqueId.From("publisher v1");

        public IStateSync StateSync => new SnapshotSync(GetType()) { RetainedCommands = 2 };

        public IEnumerable<string> WorkQueues => ["trades"];

        public void Apply(int command, in ApplyContext context)
        {
            State.Add(command);
            foreach (var job in GetJobs(command))
                context.Enqueue("trades", job, new() { Key = $"{job % KeyCount}" });
        }

        public int[] Query(Unit query) => [.. State];
    }
}
