using System.Net;
using Mosaik.Backups.Driver;
using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Jobs;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Outbox;

/// <summary>A node with a state machine that publishes its commands, and with their queues.</summary>
internal sealed record PublisherPod(Network Node, IPAddress Address, NodeDisk? Disk, WorkQueue<int>[] Queues, Group<int, Unit, int[]> Book)
{
    public const int JobsPerCommand = 2, KeyCount = 3;

    public static GroupKey Key { get; } = GroupKey.FromSecret(UniqueId.From("numbers"));

    public bool IsHealthy => Node.Groups.Drivers.All(static driver => driver.Status.Current is { IsOnline: true, IsVoterSetComplete: true })
        && Book.Driver.Status.Current.Core.ActiveLevel > OutboxHeader.BaseLevel && Node.CheckReadiness().IsReady;

    public bool AcceptsCommands => Book.Driver.Status.Current.Core.ActiveLevel == Book.Driver.Context.Outbox?.Level;

    public TimeSpan BackupLag => Node.Groups.Context.Backup?.GetStatus(Node.Groups.Drivers).Groups.Max(static group => group.Lag) ?? TimeSpan.Zero;

    public bool IsDrained => Book.Driver.Context.Outbox is { Bytes: 0 }
        && Array.TrueForAll(Queues, static queue => queue.GetStatistics().ConsumerGroups is [{ Waiting: 0, Delayed: 0, Running: 0 }]);

    public static IEnumerable<int> GetJobs(int command) => Enumerable.Range(JobsPerCommand * command, JobsPerCommand);

    public static int CountQueues(int command) => command % 10;

    public static PublisherPod Open(Network node, IPAddress address, NodeDisk? disk, string[] queues, int queueBytes, GroupOptions options) => new(
        node, address, disk,
        Array.ConvertAll(queues, name => node.Jobs.WorkQueue<int>(name, new() { MaxBytes = queueBytes, Lease = TimeSpan.FromSeconds(2), ConsumerGroups = ["clearing"] })),
        node.Groups.Join(Key, () => new Publisher { WorkQueues = queues }, options));

    /// <summary>Returns whether the state machine's group and the first queues have all their voters.</summary>
    public bool HasJoined(int queueCount) => Queues.Take(queueCount).Select(static queue => queue.Driver.Group.When.Status).Append(Book.Driver.Status)
        .All(static status => status.Current is { IsOnline: true, IsVoterSetComplete: true });

    /// <summary>Returns a command whose last digit is the number of queues in this pod's release.</summary>
    public int CreateCommand(int number) => (10 * number) + Queues.Length;

    public override string ToString() =>
        $"{Address} {Node.CheckReadiness()}, outbox {Book.Driver.Context.Outbox?.Bytes}, {string.Join(", ", Queues.Select(static queue => queue.GetStatistics()))}";

    private sealed class Publisher : IStateMachine<int, Unit, int[]>, ISnapshotable<List<int>>, IJobPublisher
    {
        public List<int> State { get; set; } = [];

        public UniqueId Signature => UniqueId.From("publisher v1");

        public IStateSync StateSync => new SnapshotSync(GetType()) { RetainedCommands = 2 };

        public required IEnumerable<string> WorkQueues { get; init; }

        public void Apply(int command, in ApplyContext context)
        {
            State.Add(command);
            foreach (var queue in WorkQueues)
            {
                foreach (var job in GetJobs(command))
                    context.Enqueue(queue, job, new() { Key = $"{job % KeyCount}" });
            }
        }

        public int[] Query(Unit query) => [.. State];
    }
}
