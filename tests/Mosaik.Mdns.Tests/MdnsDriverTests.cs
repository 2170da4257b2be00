using System.Collections.Concurrent;
using System.Net;
using System.Net.NetworkInformation;
using System.Net.Sockets;
using Microsoft.Extensions.Time.Testing;
using Mosaik.Mdns.Driver;
using Mosaik.Waiting;

namespace Mosaik.Mdns.Tests;

public sealed class MdnsDriverTests
{
    /// <summary>Uses real sockets, on the loopback interface only.</summary>
    [Fact]
    public Task Two_nodes_find_each_other_over_loopback() => FindOverLoopbackAsync(static (name, port) => new([name], port));

    [Fact]
    public Task Two_nodes_find_each_other_if_they_join_as_on_macOS() =>
        FindOverLoopbackAsync(static (name, port) => new([name], port) { JoinsByAddress = true });

    private static async Task FindOverLoopbackAsync(Func<string, int, UdpMulticast> createTransport)
    {
        var loopback = NetworkInterface.GetAllNetworkInterfaces()
            .FirstOrDefault(static n => n.NetworkInterfaceType == NetworkInterfaceType.Loopback);
        Assert.SkipWhen(loopback is null, "there is no loopback interface");
        using var free = new UdpClient(new IPEndPoint(IPAddress.Loopback, 0));
        var port = ((IPEndPoint)free.Client.LocalEndPoint!).Port; // the socket is bound
        free.Dispose();

        Node a = new(1, TimeProvider.System), b = new(2, TimeProvider.System);
        await using var first = new MdnsDriver(a.Options, createTransport(loopback.Name, port));
        await using var second = new MdnsDriver(b.Options, createTransport(loopback.Name, port));
        first.Start();
        second.Start();
        Assert.Equal(b.Name, (await a.NextAsync()).Instance);
        Assert.Equal(a.Name, (await b.NextAsync()).Instance);
        Assert.Null(a.Problem);
    }

    [Fact]
    public async Task A_network_that_comes_later_is_joined()
    {
        var time = new FakeTimeProvider();
        var networks = new MemoryNetworks();
        var node = new Node(1, time);
        await using (var driver = new MdnsDriver(node.Options, networks))
        {
            driver.Start();
            await networks.NextJoinAsync();
            networks.Present = [new MulticastInterface(3, HasIpv4: false), new MulticastInterface(4, HasIpv4: true)];
            networks.Changed();
            await networks.NextJoinAsync(time);
            var sent = new HashSet<(int, bool)>();
            while (sent.Count < 2)
                sent.Add(await networks.NextSentAsync(time));
            Assert.Equal([(3, true), (4, false)], sent.Order()); // IPv4 is preferred where available
        }

        Assert.True(networks.IsDisposed);
    }

    [Fact]
    public async Task A_port_in_use_is_reported_once_and_retried()
    {
        var time = new FakeTimeProvider();
        var networks = new MemoryNetworks { Problem = new SocketException((int)SocketError.AddressAlreadyInUse) };
        var node = new Node(1, time);
        await using var driver = new MdnsDriver(node.Options, networks);
        driver.Start();
        await networks.NextJoinAsync();
        await networks.NextJoinAsync(time);
        networks.Problem = null;
        await networks.NextJoinAsync(time);
        await networks.NextJoinedAsync(time, node);
        Assert.Equal([true, false], node.ProblemReports); // the failure, then the recovery
    }

    private sealed class Node
    {
        private readonly Mailbox<MdnsAnnouncement> _announcements = new(1000);

        public Node(int number, TimeProvider time)
        {
            Name = Vectors.NameOf(number);
            var random = new Random(number);
            var own = new MdnsAnnouncement(Name, [new IPEndPoint(IPAddress.Parse($"192.0.2.{number}"), 9)], []);
            Options = new MdnsOptions
            {
                Service = Vectors.Service,
                NormalizeInstance = Vectors.Identify,
                GetLocalAnnouncement = _ => own,
                IsIsolated = static () => true,
                OnAnnouncement = (heard, _, _) => _announcements.TryPost(heard),
                OnAvailabilityChanged = problem =>
                {
                    Problem = problem;
                    ProblemReports.Enqueue(problem is not null);
                },
                Random = random.NextDouble,
                TimeProvider = time,
                Scheduler = TaskScheduler.Default,
            };
        }

        public string Name { get; }

        public MdnsOptions Options { get; }

        public Exception? Problem { get; private set; }

        public ConcurrentQueue<bool> ProblemReports { get; } = [];

        public async Task<MdnsAnnouncement> NextAsync() => await _announcements.ReadAsync().AsTask().WaitAsync(BusyMachine.Timeout);
    }

    /// <summary>Fake multicast networks that the test controls.</summary>
    private sealed class MemoryNetworks : IMulticastTransport
    {
        private readonly Mailbox<bool> _joins = new(1000);
        private readonly Mailbox<(int, bool)> _sent = new(1000);
        private Action _changed = static () => { };

        public IReadOnlyList<MulticastInterface> Present { get; set; } = [];

        public SocketException? Problem { get; set; }

        public bool IsDisposed { get; private set; }

        public void Start(Action<MulticastDatagram> onReceived, Action onInterfacesChanged) => _changed = onInterfacesChanged;

        public void Changed() => _changed();

        public IReadOnlyList<MulticastInterface> JoinGroups()
        {
            var (present, problem) = (Present, Problem); // the test changes these properties as soon as it sees the join
            _joins.TryPost(true);
            return problem is null ? present : throw problem;
        }

        public void Send(int networkInterface, bool overIpv6, ReadOnlySpan<byte> message) => _sent.TryPost((networkInterface, overIpv6));

        public Task<bool> NextJoinAsync(FakeTimeProvider? time = null) => AdvanceUntilReadAsync(_joins, time);

        public Task<(int, bool)> NextSentAsync(FakeTimeProvider time) => AdvanceUntilReadAsync(_sent, time);

        /// <summary>Advances time until the driver reports that multicast is available again.</summary>
        public async Task NextJoinedAsync(FakeTimeProvider time, Node node)
        {
            using var limit = new CancellationTokenSource(BusyMachine.Timeout);
            while (node.ProblemReports.Count < 2)
            {
                limit.Token.ThrowIfCancellationRequested();
                time.Advance(TimeSpan.FromMilliseconds(100));
                await Task.Yield();
            }
        }

        public ValueTask DisposeAsync()
        {
            IsDisposed = true;
            return default;
        }

        /// <summary>
        /// Advances time in small steps until the mailbox has an item, because the test cannot observe when the driver's loop is idle.
        /// </summary>
        private static async Task<T> AdvanceUntilReadAsync<T>(Mailbox<T> mailbox, FakeTimeProvider? time)
        {
            using var limit = new CancellationTokenSource(BusyMachine.Timeout);
            var read = mailbox.ReadAsync().AsTask();
            while (time is not null && !read.IsCompleted)
            {
                limit.Token.ThrowIfCancellationRequested();
                time.Advance(TimeSpan.FromMilliseconds(100));
                await Task.Yield();
            }

            return await read.WaitAsync(BusyMachine.Timeout);
        }
    }
}
