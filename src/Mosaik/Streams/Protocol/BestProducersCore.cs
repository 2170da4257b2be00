using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Streams.Protocol;

/// <summary>Selects the best producers for a consumer that limits their number (docs/protocol/streams.md#selecting-producers).</summary>
/// <remarks>
/// <para>Failover is immediate. A standby producer may have crashed too, which only a long timeout would reveal, so connection attempts are
/// hedged: each round starts twice as many, and the first producers to connect are kept.</para>
/// <para>A working producer is replaced only by a <i>challenger</i> whose worst recent rating is clearly better than the incumbent's best.
/// Jitter makes those ranges overlap. The incumbent is released once the challenger is connected.</para>
/// <para>After any input, call <see cref="Plan"/>, and again at the time that it returns.</para>
/// </remarks>
/// <param name="count">The number of producers to stay connected to.</param>
/// <param name="probeInterval">The interval between probes of a producer that takes part in no challenge.</param>
internal sealed class BestProducersCore(int count, TimeSpan probeInterval)
{
    private const int WindowSize = 8;
    private const int MaxConcurrentProbes = 16;
    private const int MaxDoublings = 5;
    private static readonly TimeSpan ChallengeProbeInterval = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan FirstProbeWait = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan HedgeDelay = TimeSpan.FromMilliseconds(300);
    private static readonly TimeSpan InitialPenalty = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan ForgetFailuresAfter = TimeSpan.FromMinutes(5);

    private readonly SortedDictionary<PeerId, Candidate> _candidates = [];
    private readonly Dictionary<PeerId, (int FailureCount, TimeSpan EndsAt)> _penalties = []; // outlive the candidate, which may leave and return
    private TimeSpan? _vacantSince;
    private bool _hasConnected;

    private enum Role
    {
        Standby,
        Connecting,
        Challenging,
        Retrying,
        Active,
    }

    /// <summary>Whether there are more eligible producers than the consumer selects, so that a failed producer can be replaced.</summary>
    public bool HasAlternatives => _candidates.Count > count;

    private IEnumerable<Candidate> Active => WithRole(Role.Active);

    public bool Contains(PeerId id) => _candidates.ContainsKey(id);

    public bool IsSelected(PeerId id) => _candidates.TryGetValue(id, out var candidate) && candidate.Role != Role.Standby;

    /// <summary>Returns the result of the latest probe of a producer, or null if there is none.</summary>
    public TimeSpan? GetRtt(PeerId id) => _candidates.GetValueOrDefault(id)?.Rating.Rtt;

    /// <summary>Adds an eligible producer, or updates its rating.</summary>
    public void Update(PeerId id, ProducerRating rating)
    {
        if (!_candidates.TryGetValue(id, out var candidate))
            _candidates[id] = candidate = new Candidate(id);
        candidate.Rating = rating;
    }

    public void Remove(PeerId id, TimeSpan now)
    {
        if (_candidates.Remove(id, out var candidate) && candidate.Role == Role.Active)
            Penalize(id, now);
    }

    /// <summary>Records the end of a probe. Call <see cref="Update"/> with its result first.</summary>
    public void OnProbed(PeerId id, TimeSpan now)
    {
        if (!_candidates.TryGetValue(id, out var candidate))
            return;
        (candidate.IsProbing, candidate.ProbedAt) = (false, now);
        if (candidate.Window.Count == WindowSize)
            candidate.Window.Dequeue();
        candidate.Window.Enqueue(candidate.Rating);
    }

    /// <summary>Reports the status of the subscription to a selected producer. Repeating a status has no effect.</summary>
    public void OnStatus(PeerId id, SubscriptionStatus status, TimeSpan now, SelectionEffects effects)
    {
        if (!_candidates.TryGetValue(id, out var candidate) || candidate.Role == Role.Standby)
            return;
        if (status == SubscriptionStatus.Connected)
        {
            if (candidate.Role != Role.Active)
                Admit(candidate, now, effects);
        }
        else if (candidate.Role == Role.Active || (status == SubscriptionStatus.Failed && candidate.Role != Role.Retrying))
        {
            Penalize(id, now);
            candidate.Role = Role.Retrying;
        }
    }

    /// <summary>Decides which producers to subscribe to, release and probe. Returns when to call again, or null to wait for an input.</summary>
    public TimeSpan? Plan(TimeSpan now, SelectionEffects effects)
    {
        var vacancies = count - Active.Count();
        Invariant.Holds(vacancies >= 0);
        TimeSpan? dueAt = null;
        HashSet<Candidate> contested = [];
        if (vacancies > 0)
        {
            dueAt = FillVacancies(vacancies, now, effects);
        }
        else
        {
            (_vacantSince, _hasConnected) = (null, true);
            foreach (var candidate in _candidates.Values.Where(static c => c.Role is Role.Connecting or Role.Retrying))
                Release(candidate, effects.Released);
            Challenge(now, contested, effects);
        }

        var probeAt = HasAlternatives ? Probe(now, contested, effects) : null;
        return TimeMath.Earliest(dueAt, probeAt);
    }

    private static void Release(Candidate candidate, List<PeerId> effect)
    {
        candidate.Role = Role.Standby;
        effect.Add(candidate.Id);
    }

    private static void Select(Candidate candidate, Role role, TimeSpan now, SelectionEffects effects)
    {
        (candidate.Role, candidate.Since) = (role, now);
        effects.Selected.Add(candidate.Id);
    }

    private IEnumerable<Candidate> WithRole(Role role) => _candidates.Values.Where(candidate => candidate.Role == role);

    /// <summary>Keeps the consumer from returning repeatedly to a producer that answers probes but keeps failing.</summary>
    private void Penalize(PeerId id, TimeSpan now)
    {
        foreach (var (peer, penalty) in _penalties)
            if (now >= penalty.EndsAt + ForgetFailuresAfter)
                _penalties.Remove(peer);
        var failureCount = _penalties.GetValueOrDefault(id).FailureCount;
        _penalties[id] = (Math.Min(failureCount + 1, MaxDoublings), now + (InitialPenalty * (1 << failureCount)));
    }

    private bool IsPenalized(Candidate candidate, TimeSpan now) => _penalties.TryGetValue(candidate.Id, out var penalty) && now < penalty.EndsAt;

    private void Admit(Candidate candidate, TimeSpan now, SelectionEffects effects)
    {
        if (Active.Count() == count)
        {
            if (candidate.Role != Role.Challenging)
            {
                Release(candidate, effects.Released); // a hedged attempt that lost the race
                return;
            }

            Release(Active.MaxBy(static c => c.BestScore)!, effects.Replaced); // count is at least 1
        }

        (candidate.Role, candidate.Since) = (Role.Active, now);
    }

    private TimeSpan? FillVacancies(int vacancies, TimeSpan now, SelectionEffects effects)
    {
        var standbys = WithRole(Role.Standby)
            .OrderBy(c => IsPenalized(c, now) || (c.ProbedAt is not null && c.Rating.Rtt is null)).ThenBy(static c => c.Rating.Score).ToList();
        if (standbys.Count == 0)
        {
            _vacantSince = null; // the subscriptions of failed producers keep retrying
            return null;
        }

        // The first choice waits briefly for round-trip times, which saves a switch. A failover never waits.
        var since = _vacantSince ??= now;
        if (!_hasConnected && standbys.Count > vacancies && standbys.Exists(static c => c.ProbedAt is null) && now < since + FirstProbeWait)
            return since + FirstProbeWait;

        var attempts = _candidates.Values.Where(static c => c.Role is Role.Connecting or Role.Challenging).ToList();
        var recentCount = attempts.Count(c => now < c.Since + HedgeDelay);
        var overdueCount = attempts.Count - recentCount + WithRole(Role.Retrying).Count(c => c.Since >= since);
        foreach (var standby in standbys.Take(vacancies + overdueCount - recentCount))
        {
            Select(standby, Role.Connecting, now, effects);
            attempts.Add(standby);
        }

        return attempts.Select(static c => (TimeSpan?)(c.Since + HedgeDelay)).Where(overdueAt => overdueAt > now).Min();
    }

    /// <summary>Starts at most one switch, and collects the producers whose order further probes must confirm.</summary>
    private void Challenge(TimeSpan now, HashSet<Candidate> contested, SelectionEffects effects)
    {
        var worstScore = Active.Max(static c => c.Rating.Score);
        var challengers = WithRole(Role.Standby)
            .Where(c => !IsPenalized(c, now) && c.Rating.Rtt is not null && c.Rating.Handicapped.CompareTo(worstScore) < 0)
            .OrderBy(static c => c.Rating.Score).Take(count).ToList();
        if (challengers.Count == 0)
            return;
        contested.UnionWith(challengers);
        contested.UnionWith(Active.Where(c => challengers[0].Rating.Handicapped.CompareTo(c.Rating.Score) < 0));

        // An incumbent needs a full window too, or a single slow probe would be its best rating.
        var winner = challengers.Find(challenger => challenger.Window.Count == WindowSize
            && Active.Any(incumbent => incumbent.Window.Count == WindowSize && challenger.WorstScore.CompareTo(incumbent.BestScore) < 0));
        if (winner is not null && !WithRole(Role.Challenging).Any())
            Select(winner, Role.Challenging, now, effects);
    }

    private TimeSpan? Probe(TimeSpan now, HashSet<Candidate> contested, SelectionEffects effects)
    {
        var freeSlots = MaxConcurrentProbes - _candidates.Values.Count(static c => c.IsProbing);
        var schedule = _candidates.Values.Where(static c => !c.IsProbing)
            .Select(c => (Candidate: c, DueAt: c.ProbedAt + (contested.Contains(c) ? ChallengeProbeInterval : probeInterval) ?? TimeSpan.MinValue));
        foreach (var (candidate, dueAt) in schedule.OrderBy(static probe => probe.DueAt).Take(freeSlots))
        {
            if (dueAt > now)
                return dueAt;
            candidate.IsProbing = true;
            effects.Probes.Add(candidate.Id);
        }

        return null; // the end of a probe is the next input
    }

    private sealed class Candidate(PeerId id)
    {
        public PeerId Id { get; } = id;

        public Role Role { get; set; }

        /// <summary>When the candidate was last selected or connected.</summary>
        public TimeSpan Since { get; set; }

        public ProducerRating Rating { get; set; }

        /// <summary>The ratings after the latest probes.</summary>
        public Queue<ProducerRating> Window { get; } = new(WindowSize);

        public bool IsProbing { get; set; }

        public TimeSpan? ProbedAt { get; set; }

        public (double Rank, TimeSpan Rtt) BestScore => Window.Append(Rating).Min(static rating => rating.Score);

        public (double Rank, TimeSpan Rtt) WorstScore => Window.Append(Rating).Max(static rating => rating.Handicapped);
    }
}
