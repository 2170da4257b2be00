using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Groups.Protocol;

/// <summary>
/// Runs one step of a rolling update on a group in memory: the leader leaves while a write is in flight, and a new member replaces it.
/// </summary>
/// <remarks>
/// This makes the JIT compiler compile several hundred methods in advance. Otherwise it would do so during the first leadership
/// transfer, while all writes of the group wait.
/// </remarks>
internal sealed class Rehearsal
{
    private const int Voters = 3;

    private readonly List<Actor> _cast = [];
    private TimeSpan _now;

    /// <summary>Runs the rehearsal in Majority or Available. Returns whether the final members have applied each write once.</summary>
    public static bool Play(bool isMajority, RandomSource random) => new Rehearsal().Run(isMajority, random);

    private bool Run(bool isMajority, RandomSource random)
    {
        for (byte name = 1; name <= Voters; name++)
            Join(new Actor(name, isMajority, random));
        var (leader, caller) = (_cast[0], _cast[^1]);
        _now = leader.Core.ElectionDeadline;
        leader.Core.Advance(_now, leader.Effects);
        Deliver();
        Write(caller);
        leader.Core.BeginLeaving(_now, leader.Effects);
        RunHeartbeats();

        leader.Core.HandOver(_now, leader.Effects);
        Write(caller);
        Deliver();
        _cast.Remove(leader);
        foreach (var actor in _cast)
            actor.Core.BondDown(leader.Settings.Self, departed: true, _now, actor.Effects);
        Join(new Actor(Voters + 1, isMajority, random));
        RunHeartbeats();
        return _cast.TrueForAll(static actor => actor.Applied == 2 && actor.Core.IsVoterSetComplete);
    }

    private void Join(Actor joining)
    {
        const BondTraits Traits = BondTraits.AnnouncesDeparture;
        joining.Core.Start(_now, joining.Effects);
        foreach (var other in _cast)
        {
            joining.Core.BondUp(other.Name, other.Settings.Member, isExtended: true, isVoter: true, _now, joining.Effects, Traits);
            other.Core.BondUp(joining.Name, joining.Settings.Member, isExtended: true, isVoter: true, _now, other.Effects, Traits);
        }

        _cast.Add(joining);
    }

    private void RunHeartbeats()
    {
        Deliver();
        for (var i = 0; i < 3; i++)
        {
            _now += _cast[0].Settings.HeartbeatInterval;
            foreach (var actor in _cast)
            {
                if (actor.Core.NextDeadline <= _now)
                    actor.Core.Advance(_now, actor.Effects);
            }

            Deliver();
        }
    }

    private void Write(Actor caller) => caller.Core.Submit(caller, [new byte[1]], SubmitMode.Execute, _now, caller.Effects);

    /// <summary>Delivers messages until none are left, and resubmits redirected writes as the driver does.</summary>
    private void Deliver()
    {
        bool isQuiet;
        do
        {
            isQuiet = true;
            foreach (var actor in _cast)
            {
                actor.Core.Flush(_now, actor.Effects);
                foreach (var outgoing in actor.Effects.Frames)
                {
                    isQuiet = false;
                    Deliver(actor, outgoing);
                }

                var isRedirected = actor.Effects.Commands is [var call] && call.Failure == CommandFailure.Redirected;
                actor.Effects.Clear();
                if (isRedirected)
                    Write(actor);
                isQuiet &= !isRedirected;
            }
        }
        while (!isQuiet);
    }

    private void Deliver(Actor from, in OutgoingFrame outgoing)
    {
        foreach (var to in _cast)
        {
            // The copy omits the tag. The receiver keeps slices of it.
            if (to != from && outgoing.IsFor(to.Name))
                to.Core.Receive(from.Settings.Self, outgoing.Frame.Payload[1..].ToArray(), _now, to.Effects);
        }
    }

    private sealed class Actor : IRaftMachine
    {
        public Actor(byte name, bool isMajority, RandomSource random)
        {
            Name = name;
            Span<byte> id = stackalloc byte[PeerId.Length];
            id.Fill(name);
            Settings = new RaftSettings
            {
                Self = PeerId.FromRawUnchecked(id),
                Incarnation = Incarnation.Random(random),
                Voters = isMajority ? 3 : 0,
            };
            Core = new RaftCore(Settings, new InMemoryLogStore(), this, random);
        }

        /// <summary>Also the number of all bonds with it.</summary>
        public byte Name { get; }

        public RaftSettings Settings { get; }

        public RaftCore Core { get; }

        public RaftEffects Effects { get; } = new();

        public int Applied { get; private set; }

        public LeadershipPreference Preference => LeadershipPreference.Normal;

        public void ApplyBatch(ReadOnlySpan<ReadOnlyMemory<byte>> commands, in RaftApplyContext context) => Applied += commands.Length;

        public bool TryReset() => false;

        public bool TryQuery(ReadOnlyMemory<byte> query, out ReadOnlyMemory<byte> result, out Exception? error)
        {
            (result, error) = (default, null);
            return true;
        }

        public bool IsWellFormed(ReadOnlySpan<byte> command) => true;
    }
}
