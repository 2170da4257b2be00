using Mosaik.DistributedLock.Protocol;

namespace Mosaik.Integrations.Tests.Locks;

/// <summary>Semaphores and reader-writer locks on the cores, with replicas that lag, load snapshots, and repeat or lose commands.</summary>
[Slow]
public sealed class TicketModelTests
{
    private const int Permits = 3;

    private static readonly TimeSpan Lease = TimeSpan.FromSeconds(10);

    private static readonly AccessRequest[] Tickets =
        [AccessRequest.Create(AccessKind.Permit, "a", Permits), AccessRequest.Create(AccessKind.Read, "a"), AccessRequest.Create(AccessKind.Write, "a")];

    [Fact]
    public void The_limits_hold_at_every_step_and_every_waiter_is_admitted_in_the_end()
    {
        var (fullest, mostReaders) = (0, 0);
        for (var seed = 0; seed < 200; seed++)
        {
            var (random, log, now) = (new Random(seed), new List<LockCommand>(), TimeSpan.Zero);
            Node[] nodes = [new(1), new(2), new(3)];
            for (var step = 0; step < 1500; step++)
            {
                now += TimeSpan.FromMilliseconds(random.Next(300) == 0 ? 9000 : random.Next(20));
                Advance();
                var node = nodes[random.Next(nodes.Length)];
                switch (random.Next(10))
                {
                    case 0 or 1:
                        node.Claims.Add(node.Session.Open("", canWait: random.Next(3) > 0, node, Tickets[random.Next(Tickets.Length)]));
                        break;
                    case 2 or 3 when node.Claims.Count > 0:
                        node.Session.Close(node.Claims[random.Next(node.Claims.Count)]);
                        break;
                    case 4 or 5:
                        Send(node, isLogged: random.Next(8) > 0, isConfirmed: random.Next(8) > 0);
                        break;
                    case 6 when random.Next(5) == 0:
                        node.LoadFrom(log);
                        break;
                    default:
                        node.Apply(log, random.Next(8));
                        break;
                }
            }

            for (var round = 0; nodes.Any(static node => node.Claims.Count > 0); round++)
            {
                Assert.True(round < 1000, $"seed {seed}: a waiter is never admitted");
                now += TimeSpan.FromMilliseconds(200);
                Advance();
                foreach (var node in nodes)
                {
                    node.Claims.FindAll(static claim => claim.Phase is ClaimPhase.Held or ClaimPhase.Lost).ForEach(node.Session.Close);
                    Send(node, isLogged: true, isConfirmed: true);
                    node.Apply(log, int.MaxValue);
                }
            }

            void Send(Node node, bool isLogged, bool isConfirmed)
            {
                var commands = node.Unconfirmed ?? node.Session.TakeCommands();
                log.AddRange(isLogged ? commands : []);
                node.Unconfirmed = isLogged && isConfirmed ? null : commands;
            }

            void Advance()
            {
                foreach (var node in nodes)
                {
                    node.Session.Now = now;
                    node.Session.Advance();
                    node.Claims.RemoveAll(static claim => claim.Phase == ClaimPhase.Removed);
                }

                var held = Array.ConvertAll(Tickets, ticket => nodes.Sum(node => node.Claims.Count(c => c.Phase == ClaimPhase.Held && c.AccessRequest == ticket)));
                Assert.True(held is [<= Permits, _, 0] or [<= Permits, 0, 1], $"seed {seed}: permits, readers and writers are {string.Join(", ", held)}");
                (fullest, mostReaders) = (Math.Max(fullest, held[0]), Math.Max(mostReaders, held[1]));
            }
        }

        Assert.Equal(Permits, fullest);
        Assert.True(mostReaders > Permits);
    }

    /// <summary>Nodes of different versions must agree on this name. Its surrogate pair keeps it apart from the names of exclusive locks.</summary>
    [Fact]
    public void A_ticket_is_an_ordinary_lock_with_a_reserved_name()
    {
        var name = Tickets[2].GetLockName(1, 2);
        Assert.Equal($"\U0001F3ABw{Primitives.UniqueId.Hash("l\0a\0"u8).ToString(null, null)}00000000000000012", name);
        Assert.Equal(Tickets[2], AccessRequest.Parse(name));
        Assert.Null(AccessRequest.Parse(name[2..]));
    }

    private sealed class Node
    {
        private readonly LockTableCore _table;
        private int _applied;

        public Node(ulong id) => _table = new LockTableCore(Session = new LockSessionCore(id, Lease));

        public LockSessionCore Session { get; }

        public List<Claim> Claims { get; } = [];

        /// <summary>The batch that the node retries because it does not know whether it was applied.</summary>
        public List<LockCommand>? Unconfirmed { get; set; }

        public void Apply(List<LockCommand> log, int count)
        {
            for (; count > 0 && _applied < log.Count; count--)
                _table.Apply(log[_applied++], 0);
        }

        /// <summary>The snapshot comes from a table that has no callers, like that of a node which does not know tickets.</summary>
        public void LoadFrom(List<LockCommand> log)
        {
            var source = new Node(99);
            source.Apply(log, int.MaxValue);
            _table.Load([.. source._table.Save()]);
            _applied = log.Count;
        }
    }
}
