using System.Net;
using System.Reflection;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Jobs;
using Mosaik.Quic;
using Mosaik.Quic.Driver;
using Mosaik.Quic.Endpoint;
using Mosaik.Simulation.Disks;
using Mosaik.Testing;

namespace Mosaik.Simulation.Costs;

/// <summary>The instances of a service in three zones, each with a volume. It counts what each of them sends.</summary>
internal sealed class Fleet : IDisposable
{
    private const int Zones = 3;

    private static readonly TimeSpan PollInterval = TimeSpan.FromMilliseconds(50), Patience = TimeSpan.FromMinutes(2);

    private readonly MeteredCluster _cluster;
    private readonly Dictionary<IPAddress, Member> _byAddress = [];
    private readonly bool _hasData;

    /// <param name="instances">The number of instances.</param>
    /// <param name="seed">The seed of the nodes and the network.</param>
    /// <param name="hasData">Whether each instance opens a database and works on a queue. Otherwise it runs only discovery.</param>
    public Fleet(int instances, ulong seed, bool hasData)
    {
        var random = new SimulationRandom(seed);
        _hasData = hasData;
        All = [.. Enumerable.Range(0, instances).Select(number => new Member(number, number % Zones, new FakeDisk(random.Stream($"disk/{number}"))))];
        _cluster = new MeteredCluster(seed) { Instances = 0, Volumes = number => All[number].Volume.Root };
        _cluster.Datagrams.Tap = (from, _, datagram) =>
        {
            if (!_byAddress.TryGetValue(from.Address, out var sender))
                _byAddress[from.Address] = sender = All[_cluster.Hosts.Index().First(host => host.Item.Address.Equals(from.Address)).Index];
            sender.SentDatagrams++;
            sender.SentBytes += datagram.Length;
        };
    }

    public Member[] All { get; }

    /// <summary>The instances to which a load balancer would send requests.</summary>
    public Member[] Serving => Array.FindAll(All, static member => member.IsServing);

    public Member Leader => All.Single(static member => member is { IsServing: true, Status.IsLeader: true });

    public HashSet<int> HandledJobs { get; } = [];

    public TimeSpan Now => _cluster.Now;

    public T Run<T>(Func<Task<T>> scenario) => _cluster.Run(new NetworkOptions(), async () =>
    {
        var result = await scenario();

        // An orderly shutdown of all instances is not what the scenario measures.
        await Task.WhenAll(Serving.Select(CrashAsync));
        return result;
    });

    public Task DelayAsync(TimeSpan duration) => _cluster.DelayAsync(duration);

    public async Task UntilAsync(Func<bool> condition, string what)
    {
        for (var end = Now + Patience; !condition(); await DelayAsync(PollInterval))
        {
            if (Now >= end)
                throw new TimeoutException($"This did not happen within {Patience.TotalSeconds} s: {what}.");
        }
    }

    /// <summary>Starts the instances within moments of each other, and waits until all are ready.</summary>
    public async Task StartAsync(params Member[] members)
    {
        foreach (var member in members)
        {
            var options = new NetworkOptions { Key = "3f1c9a7e5b2d8046e1f7a3c95d0b6284", Zone = $"zone-{member.Zone}", Host = $"host-{member.Number}" };
            member.Node = await _cluster.StartNodeAsync(member.Number, options);
            if (_hasData)
            {
                (member.Shop, member.Queue) = (ShopDatabase.Open(member.Node), member.Node.Jobs.WorkQueue<int>("shipping"));
                _ = member.Queue.ProcessAsync((job, _) => Task.FromResult(HandledJobs.Add(job.Value)));
            }

            await DelayAsync(TimeSpan.FromMilliseconds(7));
        }

        foreach (var member in members)
        {
            await UntilAsync(() => member.IsReady, $"instance {member.Number} is ready");
            member.IsServing = true;
        }
    }

    /// <summary>Stops an instance after its open requests have finished, as a <c>preStop</c> hook does.</summary>
    public async Task StopAsync(Member member)
    {
        member.IsServing = false;
        await UntilAsync(() => member.OpenRequests == 0, $"the requests of instance {member.Number} finish");
        await member.Node.DisposeAsync();
    }

    /// <summary>Cuts the power, so that the peers get no "port unreachable" message.</summary>
    public Task CrashAsync(Member member)
    {
        member.IsServing = false;
        _cluster.Hosts[member.Number].Crash();
        member.Node.Abort();
        return member.Node.DisposeAsync().AsTask();
    }

    public void ResetCounters() => Array.ForEach(All, static member => (member.SentDatagrams, member.SentBytes) = (0, 0));

    public void Dispose() => _cluster.Dispose();

    /// <summary>One instance. Its number, zone and volume outlive its processes.</summary>
    internal sealed class Member(int number, int zone, FakeDisk volume)
    {
        public int Number => number;

        public int Zone => zone;

        public FakeDisk Volume => volume;

        public Network Node { get; set; } = null!; // set by the first start

        public ShopDatabase Shop { get; set; } = null!; // set by the first start, and read only in a fleet with data

        public WorkQueue<int> Queue { get; set; } = null!; // likewise

        public bool IsServing { get; set; }

        public int OpenRequests { get; set; }

        public long SentDatagrams { get; set; }

        public long SentBytes { get; set; }

        public bool IsReady => Node.CheckReadiness().IsReady && Node.Groups.Drivers.All(static driver => driver.Status.Current.IsOnline);

        public bool HasVote => Node.Groups.Drivers.Any(static driver => driver.Status.Current.Core.IsVoter);

        /// <summary>The Raft status of the database.</summary>
        public RaftStatus Status => Node.Groups.Drivers.Single(driver => driver.GroupId == Shop.GroupId).Status.Current.Core;

        /// <summary>The QUIC connections, which no API of a node reports.</summary>
        public int Connections => GetField<QuicEndpointCore>(GetField<QuicEndpointDriver>(GetField<QuicEndpoint>(Node.Local.Endpoint))).ConnectionCount;

        private static T GetField<T>(object owner)
            where T : class =>
            owner.GetType().GetFields(BindingFlags.NonPublic | BindingFlags.Instance).Select(field => field.GetValue(owner)).OfType<T>().Single();
    }
}
