using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Judging;

// Rules for nodes that are down or cannot reach each other.
internal sealed partial class Judge
{
    private const string CheckNetwork = "check firewalls, network policies and routes";

    /// <summary>If all nodes stop responding, the watcher has probably lost its own connection.</summary>
    private bool FindWatcherCutOff()
    {
        var nodes = _picture.Nodes;
        if (nodes.Count < 2 || !nodes.All(static node => node.Silence?.Why is Silence.NoAnswer or Silence.NoAddress) || nodes.All(node => _explainedNodes.Contains(node.Id)))
            return false;
        _problems.Add(new Problem(
            Level.Impaired,
            "No node answers.",
            $"All {nodes.Count} nodes have stopped answering. It is more likely that {_picture.SeenFrom} has lost its connection than that all of them have failed.",
            "The current state of the network is unknown.",
            "Check the network connection of this host, or run the command on another host.")
        { Since = nodes.Max(static node => node.Silence?.Since) });
        return true;
    }

    private void FindSplit()
    {
        if (_broken.Failing.All(way => _explainedNodes.Contains(way.From) || _explainedNodes.Contains(way.To)))
            return;
        var sides = _broken.Sides();
        var cut = _picture.Groups.Where(group => _broken.Failing.Any(way => IsMember(group, way.From) && IsMember(group, way.To))).ToList();
        var (stopped, weak) = (cut.FindAll(IsStopped), cut.FindAll(IsWeak));
        var doubled = sides.Count == 0 ? [] : cut.FindAll(static group => group.Needed == 0 && group.MissingVoters is null);
        var streams = _picture.Streams.Where(stream => stream.Consumers.Any(c => stream.Producers.Any(p => _broken.Between(p, c.Node)))).ToList();
        var means = Words.Join(
            Say(stopped, "cannot accept writes: no side has a quorum.", "cannot accept writes: no side has a quorum."),
            Say(doubled.FindAll(static group => group.Store is not null), "accepts writes on each side; they are merged when the partition heals.", "accept writes on each side; they are merged when the partition heals."),
            Say(doubled.FindAll(static group => group.Store is null), "accepts writes on each side (split brain); only one side's writes will be kept.", "accept writes on each side (split brain); only one side's writes will be kept."),
            Say(weak, "accepts writes only on the side that has a quorum.", "accept writes only on the side that has a quorum."),
            streams.Count == 0 ? "" : $"Messages of {Words.List(streams.Select(static stream => stream.Name))} do not reach the other side.");
        var (what, ends, isSplit) = DescribeSplit(sides);
        var level = isSplit || stopped.Count + doubled.Count > 0 ? Level.Broken : Level.Impaired;
        var why = _broken.Failing.Max(static way => way.Why);
        _problems.Add(new Problem(
            level,
            what,
            (why == Silence.NoAnswer ? "Requests between these nodes time out." : $"When one node connects to the other, {Words.Reason(why)}.")
                + $" The nodes are running: they answer {_picture.SeenFrom} or other nodes.",
            means.Length > 0 ? means : "No group or stream currently needs this connection.",
            $"Allow UDP between {ends}: {CheckNetwork}. Alternatively, configure a relay that all nodes can reach.")
        {
            Since = _broken.Failing.Min(static way => way.Since),
            Nodes = sides.Find(static side => side.Count == 1) is { } alone && !isSplit && _broken.Count > 1
                ? alone
                : [.. _broken.Failing.SelectMany(static way => new[] { way.From, way.To }).Distinct()],
            Subjects =
            [
                .. Subjects(stopped.Concat(doubled), Level.Broken), .. Subjects(cut, Level.Impaired),
                .. streams.Select(static stream => ((UniqueId)stream.Id, Level.Impaired)),
            ],
        });
    }

    /// <summary>
    /// Returns the summary, the names of the disconnected parties, and whether this is a partition rather than one isolated node or some
    /// broken paths.
    /// </summary>
    private (string Summary, string Parties, bool IsPartition) DescribeSplit(List<List<PeerId>> sides)
    {
        if (sides.Count == 0 || _broken.Count == 1)
        {
            var first = _broken.Failing.Select(way => NamesOf([way.From, way.To])).Order(Words.Order).First();
            return _broken.Count == 1
                ? ($"{first} cannot reach each other.", first, false)
                : ($"{Words.Count(_broken.Count)} pairs of nodes cannot reach each other, for example {first}.", "those nodes", false);
        }

        if (sides.Count == 2 && sides.Find(static side => side.Count == 1) is [var alone] side)
        {
            var others = NamesOf(sides.Single(other => other != side));
            return ($"{_picture.NameOf(alone)} cannot reach {others}.", $"{_picture.NameOf(alone)} and the other nodes", false);
        }

        var tags = sides.ConvertAll(one => TagOf(one, sides.Where(other => other != one).SelectMany(static other => other)));
        if (!tags.Contains(null))
            return ($"The network is partitioned: {Words.List(tags.OfType<string>())} cannot reach each other.", Words.List(tags.OfType<string>()), true);
        var named = sides.Select(NamesOf).Order(Words.Order).ToList();
        return named.Count == 2
            ? ($"The network is partitioned: {named[0]} cannot reach {named[1]}.", "the two sides", true)
            : ($"The network is partitioned into {named.Count} sides: {Words.Parts(named)}.", "the sides", true);
    }

    private void FindSilentNodes()
    {
        var silent = _picture.Nodes.Where(node => node.State == NodeState.Silent && !_explainedNodes.Contains(node.Id)).Select(static node => node.Id).ToList();
        if (silent.Count == 0)
            return;
        var hit = UnexplainedGroups.Where(group => group.Voters.Any(IsSilent) || group.Members.Any(member => IsSilent(member.Node))).ToList();
        var (stopped, weak) = (hit.FindAll(group => IsStopped(group) && group.Voters.Any(IsSilent)), hit.FindAll(IsWeak));
        var gone = hit.FindAll(group => group.Members.All(member => IsSilent(member.Node)));
        var lastCopy = hit.FindAll(group => group is { Needed: 0, IsStored: false } && group.Members.Count(member => !IsSilent(member.Node)) == 1);
        var dry = _picture.Streams.Where(stream => stream.Producers.Count > 0 && stream.Producers.All(IsSilent) && stream.Consumers.Count > 0).ToList();
        var consequences = Words.Join(
            Say(gone, "has no other member.", "have no other member."),
            dry.Count == 0 ? "" : $"{Words.List(dry.Select(static stream => stream.Name))} {Words.Of(dry.Count, "has", "have")} no other producer.",
            RiskOf(weak),
            Say(lastCopy, "is held in memory by a single node; its data is lost if that node fails.", "are held in memory by a single node; their data is lost if that node fails."));
        var (names, them) = (NamesOf(silent), Words.Of(silent.Count, "it", "them"));
        var problem = new Problem(
            gone.Count + dry.Count > 0 ? Level.Broken : Level.Impaired,
            $"{names} {Words.Of(silent.Count, "does", "do")} not answer.",
            WhySilent(silent),
            consequences.Length > 0 ? consequences : $"No group depends on {them}.",
            HasEnded(silent)
                ? $"Restart {names}. {Words.Of(silent.Count, "It rejoins", "They rejoin")} automatically."
                : CureForSilence(silent))
        {
            Since = silent.Min(node => _nodes[node].Silence?.Since),
            Nodes = silent,
            Subjects =
            [
                .. Subjects(stopped.Concat(gone), Level.Broken), .. Subjects(weak.Concat(lastCopy), Level.Impaired),
                .. dry.Select(static stream => ((UniqueId)stream.Id, Level.Broken)),
            ],
        };
        _problems.Add(stopped.Count == 0 ? problem : problem with
        {
            Level = Level.Broken,
            What = StoppedSentence(stopped),
            Means = Words.Join(StoppedMeaning(stopped), consequences),
            Cure = CureForVoters(stopped, [.. silent.Where(node => stopped.Exists(group => group.Voters.Contains(node)))]),
        });
    }

    /// <summary>From outside, a paused process looks the same as a host that is down or unreachable, so the fix covers each case in turn.</summary>
    private string CureForSilence(IReadOnlyList<PeerId> silent) =>
        $"Check the {Words.Of(silent.Count, "process", "processes")} of {NamesOf(silent)}. Resume a process that is paused (SIGSTOP, debugger, frozen container), "
        + $"and restart one that hangs or has exited. If it runs normally, UDP does not reach it: {CheckNetwork}.";

    private bool HasEnded(IReadOnlyList<PeerId> nodes) =>
        nodes.Count > 0 && nodes.All(node => _nodes[node].Silence?.Why is Silence.PortClosed or Silence.OtherKey);

    private string WhySilent(List<PeerId> silent)
    {
        var reasons = silent.GroupBy(node => _nodes[node].Silence?.Why ?? default).OrderByDescending(static alike => alike.Key)
            .Select(alike => $"{NamesOf(alike)}: {Words.Reason(alike.Key, alike.Count())}.");
        var place = silent.Count > 1 && !HasEnded(silent) ? TagOf(silent, _nodes.Keys.Where(node => !IsSilent(node))) : null;
        return Words.Join([.. reasons, place is null ? "" : $"They all have the tag {place}, so the connection to {place} may be down."]);
    }

    private void FindUnseen()
    {
        var unseen = _picture.Nodes.Where(node => node.State == NodeState.Unseen && !_explainedNodes.Contains(node.Id)).ToList();
        if (unseen.Count == 0)
            return;
        var (names, them) = (NamesOf(unseen.Select(static node => node.Id)), Words.Of(unseen.Count, "it", "them"));
        _problems.Add(new Problem(
            Level.Impaired,
            $"{names} cannot be reached from this host.",
            $"Other nodes reach {them}, but {_picture.SeenFrom} does not.",
            $"This report does not include the status of {names}.",
            $"Allow UDP between {_picture.SeenFrom} and {names}, or configure a relay.")
        { Since = unseen.Min(static node => node.Silence?.Since), Nodes = [.. unseen.Select(static node => node.Id)] });
    }
}
