using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Tests.Groups.Restarts;

namespace Mosaik.Tests.Groups.Releases;

/// <summary>
/// Rolls generated releases of a state machine out and back, with canaries, crashes and absent members.
/// <c>MOSAIK_RELEASE_SEEDS=200</c> sets the number of seeds, and <c>MOSAIK_RELEASE_SEED</c> the first seed.
/// </summary>
public sealed class ReleaseSeedTests
{
    [Slow, Theory, InlineData(false), InlineData(true)]
    public void The_replicas_never_differ_and_a_quorum_always_serves(bool isJson)
    {
        var first = Setting("MOSAIK_RELEASE_SEED", 1);
        for (var seed = first; seed < first + Setting("MOSAIK_RELEASE_SEEDS", 4); seed++)
        {
            using var stored = new StoredWorld();
            var rollouts = new Rollouts(stored, new Random(seed), isJson);
            if (Record.Exception(() => stored.Run(rollouts.RunAsync)) is { } error)
                Assert.Fail($"MOSAIK_RELEASE_SEED={seed} MOSAIK_RELEASE_SEEDS=1: {error}\n{string.Join('\n', rollouts.Steps)}");
        }

        static int Setting(string name, int usual) => int.TryParse(Environment.GetEnvironmentVariable(name), out var value) ? value : usual;
    }

    private sealed class Member(int number, StoredWorld.Host host)
    {
        public StoredWorld.Host Host => host;

        public int Release { get; set; }

        public GeneratedReplica Replica { get; set; } = null!;

        public bool IsVoter => number < 3;

        public bool IsReady => host.Running?.CheckReadiness().IsReady == true;

        public bool HasStopped => host.Running?.CheckReadiness() is { IsReady: false } readiness
            && $"{readiness}".Contains("Run the release that has", StringComparison.Ordinal);

        public override string ToString() => $"member {number} with release {Release}";
    }

    private sealed class Rollouts(StoredWorld stored, Random random, bool isJson)
    {
        private const int ReleaseCount = 4, RolloutCount = 6;

        private readonly List<GeneratedRelease> _releases = [];
        private readonly List<Addition> _used = []; // by the acknowledged commands, in their order
        private readonly bool _hasHeaders = random.Next(2) == 0;
        private Member[] _members = [];
        private long _hash;

        public List<string> Steps { get; } = [];

        private Member[] Ready => Array.FindAll(_members, static member => member.IsReady);

        private string Expected => GeneratedReplica.Describe(
            _hash, _used.FindLast(static used => !used.IsProperty),
            _used.Where(static used => used.Kind == AdditionKind.StoredProperty).CountBy(static used => used.Id).Select(static uses => (uses.Key, uses.Value)));

        public async Task RunAsync()
        {
            GenerateReleases();
            _members = [.. (await stored.StartAsync(4)).Select(static (host, i) => new Member(i, host))];
            foreach (var member in _members)
                await StartAsync(member, release: 0);
            await SettleAsync();
            var current = 0;
            for (var i = 0; i < RolloutCount; i++)
            {
                var target = current == 0 || (current < ReleaseCount - 1 && random.Next(2) == 0) ? current + 1 : current - 1;
                current = await RollOutAsync(current, target) ? target : current;
                await WorkAsync(usesAdditions: random.Next(2) == 0);
            }
        }

        private void GenerateReleases()
        {
            var usesEnumNames = random.Next(2) == 0;
            List<Addition> additions = [];
            while (_releases.Count < ReleaseCount)
            {
                _releases.Add(new([.. additions], usesEnumNames));
                for (var count = random.Next(1, 4); count > 0; count--)
                    additions.Add(new(additions.Count + 1, (AdditionKind)random.Next(4), Default: 7 * random.Next(2)));
            }
        }

        // Returns false if the rollout was undone, because it was only a canary or a replica has stayed unready.
        private async Task<bool> RollOutAsync(int current, int target)
        {
            var order = _members.ToArray();
            random.Shuffle(order);
            var (isCanary, usesAdditions) = (random.Next(4) == 0, random.Next(3) != 0);
            var absent = target > current && !isCanary && random.Next(3) == 0 ? order[^1] : null;
            if (absent is not null)
                await StopAsync(absent);
            var isComplete = true;
            foreach (var member in order)
            {
                if (member == absent && !await DeployAsync(member, current))
                    await WorkAsync(usesAdditions: true);
                isComplete = await DeployAsync(member, target) && !isCanary;
                await WorkAsync(usesAdditions);
                if (!isComplete)
                    break;
            }

            foreach (var member in order.Where(member => !isComplete && member.Release != current))
                Assert.True(await DeployAsync(member, current), $"{member} has returned");
            return isComplete;
        }

        private async Task<bool> DeployAsync(Member member, int release)
        {
            if (member.Host.Running is not null)
                await StopAsync(member);
            if (!member.IsVoter && random.Next(2) == 0)
                member.Host.Disk = stored.NewDisk();
            await StartAsync(member, release);
            await SettleAsync();
            Steps.Add($"{member} is {(member.IsReady ? "ready" : member.Host.Node.CheckReadiness())}");
            Assert.True(member.IsReady || !_used.TrueForAll(used => Knows(member, used)), "only a used addition prevents a rollback");
            return member.IsReady;
        }

        private async Task StopAsync(Member member)
        {
            var crashes = random.Next(3) == 0;
            Steps.Add($"{member} {(crashes ? "crashes" : "stops")}");
            await (crashes ? stored.CutPowerAsync(member.Host) : stored.StopAsync(member.Host));
        }

        private async Task StartAsync(Member member, int release)
        {
            if (member.Host.Running is not null)
                await stored.StopAsync(member.Host);
            member.Release = release;
            await stored.ReturnAsync(member.Host);
            member.Replica = GeneratedReplica.Join(member.Host.Node, _releases[release], GroupOptions.Replicas(3) with
            {
                Role = member.IsVoter ? GroupRole.Voter : GroupRole.Learner,
                Format = isJson ? DatumFormat.Json() : DatumFormat.Postcard,
                RepeatableCalls = _hasHeaders,
                AgreesOnTime = _hasHeaders,
            });
        }

        private async Task SettleAsync()
        {
            await stored.World.UntilAsync(
                () => _members.All(static member => member.Host.Running is null || member.IsReady || member.HasStopped)
                    && Ready.All(member => member.Replica.BondCount == Ready.Length - 1) && Ready.Any(static member => member.Replica.IsLeader),
                120, "each replica is ready, or says why not");

            // Discovery spreads the failure of a group. After several crashes, that can take until the node's next periodic announcement.
            foreach (var stopped in _members.Where(static member => member.HasStopped))
            {
                await stored.World.UntilAsync(
                    () => Ready.All(member => member.Host.Node.Discovery.Catalog.GetSigned(stopped.Host.Node.Local.Id) is not { Entry.Groups.Count: > 0 }),
                    300, $"all catalogs show that {stopped} has stopped");
            }

            await stored.World.DelayAsync(2);
        }

        private async Task WorkAsync(bool usesAdditions)
        {
            Assert.True(Ready.Count(static member => member.IsVoter) >= 2, "a quorum is ready");
            if (random.Next(2) == 0)
            {
                await Ready.First(static member => member.Replica.IsLeader).Replica.StepDownAsync();
                await SettleAsync();
            }

            for (var calls = random.Next(1, 12); calls > 0; calls--)
                await CallAsync(Pick(Ready), usesAdditions);
            await stored.World.DelayAsync(1);
            foreach (var member in Ready)
            {
                Assert.Equal((member, Expected), (member, await member.Replica.QueryAsync(used: null, Consistency.Weak)));

                // A leader does not answer a query that it cannot decode.
                var used = PickAddition(member) is { } addition && Ready.All(other => !other.Replica.IsLeader || Knows(other, addition)) ? addition : null;
                Assert.Equal((member, Expected), (member, await member.Replica.QueryAsync(used, Consistency.Strong)));
            }
        }

        private async Task CallAsync(Member sender, bool usesAdditions)
        {
            (int Amount, Addition? Used)[] batch =
                [.. Enumerable.Range(0, random.Next(1, 4)).Select(_ => (random.Next(100), usesAdditions && random.Next(3) == 0 ? PickAddition(sender) : null))];
            Addition[] used = [.. batch.Select(static command => command.Used).OfType<Addition>()];
            var lacking = Array.FindAll(_members, member => !member.HasStopped && !used.All(addition => Knows(member, addition)));
            var isRefused = false;
            try
            {
                await sender.Replica.ExecuteAsync(batch);
                _used.AddRange(used);
                _hash = batch.Aggregate(_hash, static (hash, command) => GeneratedReplica.Mix(hash, command.Amount, command.Used));
            }
            catch (GroupOfflineException error) when (error is { Reason: OfflineReason.UpgradePending, Outcome: OfflineOutcome.NotSubmitted })
            {
                Assert.True(lacking.Length > 0, $"{sender} is refused although all members know {string.Join(", ", used.AsEnumerable())}: {error.Message}");
                Assert.Contains(used, addition => error.Message.Contains(addition.Name, StringComparison.Ordinal));
                isRefused = true;
            }

            if (used.Length > 0)
                Steps.Add($"{sender} {(isRefused ? "is refused" : "uses")} {string.Join(", ", used.AsEnumerable())}");

            // A sender that has restarted does not know the release of an absent member.
            Assert.True(isRefused || lacking.All(static member => member.Host.Running is null), "a running member that lacks an addition holds it back");
        }

        private bool Knows(Member member, Addition addition) => _releases[member.Release].Additions.Contains(addition);

        private Addition? PickAddition(Member member) => _releases[member.Release].Additions is [_, ..] additions ? Pick(additions) : null;

        private T Pick<T>(T[] items) => items[random.Next(items.Length)];
    }
}
