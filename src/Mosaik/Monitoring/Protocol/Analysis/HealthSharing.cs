using System.Numerics;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

/// <summary>
/// Decides which peers a node's background health evaluation polls, and which result it publishes (docs/reference/status.md#background-evaluation).
/// In a large cluster, one node polls all members and shares its assessment with them. That node is the <i>evaluator</i>.
/// </summary>
/// <remarks>
/// There is no election. A node stops polling while it receives assessments from a node that precedes it, and resumes when they stop.
/// Two evaluators therefore only cost traffic, and every side of a partition gets its own.
/// </remarks>
/// <param name="localId">This node's id.</param>
/// <param name="interval">The time between two evaluations.</param>
internal sealed class HealthSharing(PeerId localId, TimeSpan interval)
{
    /// <summary>A node with so few peers polls them itself, which costs little and detects a failed evaluator sooner.</summary>
    private const int MaxPeersWithoutSharing = 4;

    private const int MaxEvaluators = 64, MaxSuspects = 32;

    private readonly SortedDictionary<PeerId, (HealthAssessment Assessment, TimeSpan At)> _assessments = [];
    private HealthAssessment? _received; // kept until this node or another one has replaced a lost evaluator
    private HealthAssessment? _offered;
    private TimeSpan? _uncoveredSince;
    private TimeSpan _evaluatedAt;
    private Mode _mode, _previousMode;
    private bool _isVoter, _hasManyPeers;

    private enum Mode
    {
        Listening,
        PollingSuspects,
        Evaluating,
    }

    // An assessment outlasts one late poll or evaluation.
    private TimeSpan MaxAge => interval * 2.5;

    /// <summary>Returns the assessment that this node offers with its polls, or null if it is not an evaluator.</summary>
    /// <remarks>The polls continue while the evaluation is blocked, so an old assessment is withheld. Another node then evaluates.</remarks>
    public SharedAssessment? GetOffer(TimeSpan now) =>
        _mode == Mode.Evaluating && _offered is not null && now - _evaluatedAt <= MaxAge ? new SharedAssessment(_isVoter, _offered) : null;

    /// <summary>Whether this node wants the assessment of a peer. Voters precede other nodes, because they are connected to all members anyway.</summary>
    public bool Accepts(PeerId peer, bool isVoter) => _hasManyPeers && Precedes(peer, isVoter)
        && (_assessments.Count < MaxEvaluators || _assessments.ContainsKey(peer));

    public void OnAssessment(PeerId peer, SharedAssessment shared, TimeSpan now)
    {
        if (Accepts(peer, shared.IsFromVoter))
            _assessments[peer] = (shared.Assessment, now);
    }

    /// <summary>Returns the peers to poll until the next call, which is due after the interval.</summary>
    /// <param name="local">This node's status report.</param>
    /// <param name="members">The peers that share a group with this node, and their groups.</param>
    /// <param name="now">The current time.</param>
    public HashSet<PeerId> SelectPeers(NodeFigures local, IReadOnlyList<(PeerId Id, IReadOnlySet<GroupId> Groups)> members, TimeSpan now)
    {
        var voters = local.Groups.SelectMany(static group => group.Persistence?.Voters ?? []).ToHashSet();
        if (_mode != Mode.Evaluating)
            _offered = null;
        (_isVoter, _hasManyPeers, _previousMode) = (voters.Contains(localId), members.Count > MaxPeersWithoutSharing, _mode);

        foreach (var (peer, _) in _assessments.Where(entry => now - entry.Value.At > MaxAge).ToList())
            _assessments.Remove(peer);
        var evaluators = members.Where(member => _assessments.ContainsKey(member.Id)).OrderBy(static member => member.Id).ToList();
        var isCovered = evaluators.Count > 0 && local.Groups.All(group =>
            evaluators.Exists(evaluator => evaluator.Groups.Contains(group.Id)) || !members.Any(member => member.Groups.Contains(group.Id)));
        _uncoveredSince = isCovered || !_hasManyPeers ? null : _uncoveredSince ?? now;
        if (isCovered)
            _received = Merge(evaluators.SelectMany(evaluator => List(_assessments[evaluator.Id].Assessment)));

        // The first two candidates start immediately, because the first may be the lost evaluator. Each later interval doubles their number.
        var rank = members.Count(member => Precedes(member.Id, voters.Contains(member.Id)));
        var delay = rank < 2 ? TimeSpan.Zero : interval * (BitOperations.Log2((uint)rank) + 1);
        if (!_hasManyPeers || now - _uncoveredSince >= delay)
        {
            (_mode, _offered) = (Mode.Evaluating, _offered ?? _received); // an immediate offer keeps the later candidates from starting
            return [.. members.Select(static member => member.Id)];
        }

        _received ??= _offered; // the cluster has just become large
        HashSet<PeerId> suspects = [.. local.Groups.SelectMany(group => FindSuspects(group, local, members)).Distinct().Take(MaxSuspects)];
        _mode = suspects.Count > 0 ? Mode.PollingSuspects : Mode.Listening;
        return suspects;
    }

    /// <summary>Returns the assessment to publish, given this node's own evaluation of the peers that it has polled.</summary>
    public HealthAssessment Combine(HealthAssessment own, TimeSpan now)
    {
        _evaluatedAt = now;

        // The evaluation that follows a change of the mode lacks the reports of the newly selected peers. It would end lasting findings.
        if (_mode == Mode.Evaluating)
        {
            if (_previousMode == Mode.Evaluating)
                _received = null;
            _offered = _previousMode == Mode.Evaluating ? own : _received;
            return _offered ?? own;
        }

        if (_received is null)
            return own;
        if (_mode == Mode.Listening || _previousMode == Mode.Listening)
            return _received;
        var shared = List(_received).ToList();
        return Merge(shared.Concat(own.Problems.Where(problem => !shared.Exists(other => other.Code == problem.Code && other.Level >= problem.Level))));
    }

    private static IEnumerable<Problem> List(HealthAssessment health) => health.Problems.Concat(health.Notices);

    private static HealthAssessment Merge(IEnumerable<Problem> problems) => SharedAssessment.CreateAssessment(
        problems.OrderByDescending(static problem => problem.Level).DistinctBy(static problem => (problem.Code, problem.Summary)));

    // The evaluator cannot see a broken path between two other nodes, so a node examines the bonds that it needs and lacks.
    private IEnumerable<PeerId> FindSuspects(GroupFigures group, NodeFigures local, IReadOnlyList<(PeerId Id, IReadOnlySet<GroupId> Groups)> members)
    {
        var voters = group.Persistence?.Voters ?? [];
        var needed = voters.Count > 0 ? voters : members.Where(member => member.Groups.Contains(group.Id)).Select(static member => member.Id);
        var missing = needed.Except(local.Bonds.GetValueOrDefault(group.Id) ?? []).Where(peer => peer != localId).ToList();
        return group.IsOnline && missing.Count == 0 ? [] : voters.Concat(missing).Where(peer => peer != localId);
    }

    private bool Precedes(PeerId peer, bool isVoter) => isVoter == _isVoter ? peer < localId : isVoter;
}
