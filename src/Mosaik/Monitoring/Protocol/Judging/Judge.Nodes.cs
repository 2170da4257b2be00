using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Judging;

// Nodes that are gone, or do not reach each other.
internal sealed partial class Judge
{
    private const string LookAtTheWay = "look at firewall, VPN and routes";

    /// <summary>If all fall silent at once the watcher suspects itself.</summary>
    private bool FindWatcherCutOff()
    {
        var nodes = _picture.Nodes;
        if (nodes.Count < 2 || !nodes.All(static node => node.Silence?.Why is Silence.NoAnswer or Silence.NoAddress))
            return false;
        _problems.Add(new Problem(
            Level.Impaired,
            "No node answers.",
            $"All {nodes.Count} nodes are silent. It is more likely that {_picture.SeenFrom} is cut off than that all have ended.",
            "Nothing is known about the network since then.",
            "Look at the connection of this machine, or look from another one.")
        { Since = nodes.Max(static node => node.Silence?.Since), IsAlone = false });
        return true;
    }

    private void FindSplit()
    {
        if (_broken.Count == 0)
            return;
        var sides = _broken.Sides();
        var cut = _picture.Groups.Where(group => _broken.Failing.Any(way => IsMember(group, way.From) && IsMember(group, way.To))).ToList();
        var (stopped, weak) = (cut.FindAll(IsStopped), cut.FindAll(IsWeak));
        var doubled = sides.Count == 0 ? [] : cut.FindAll(static group => group.Needed == 0 && group.MissingVoters is null);
        var streams = _picture.Streams.Where(stream => stream.Consumers.Any(c => stream.Producers.Any(p => _broken.Between(p, c.Node)))).ToList();
        var means = Words.Join(
            Say(stopped, "takes no writes: no side has enough voters.", "take no writes: no side has enough voters."),
            Say(doubled.FindAll(static group => group.Store is not null), "takes writes on each side; they are merged later.", "take writes on each side; they are merged later."),
            Say(doubled.FindAll(static group => group.Store is null), "takes writes on each side; only those of one will stay.", "take writes on each side; only those of one will stay."),
            Say(weak, "goes on where most voters are.", "go on where most voters are."),
            streams.Count == 0 ? "" : $"Items of {Words.List(streams.Select(static stream => stream.Name))} do not get across.");
        var (what, ends, isSplit) = DescribeSplit(sides);
        var level = isSplit || stopped.Count + doubled.Count > 0 ? Level.Broken : Level.Impaired;
        var why = _broken.Failing.Max(static way => way.Why);
        _problems.Add(new Problem(
            level,
            what,
            (why == Silence.NoAnswer ? "Nothing that they send each other is answered." : $"Where one tries the other, {Words.Reason(why)}.")
                + $" They run: {_picture.SeenFrom} hears of them.",
            means.Length > 0 ? means : "No group or stream needs that way at the moment.",
            $"Let UDP through between {ends}: {LookAtTheWay}. Or give all nodes a relay that they reach.")
        {
            Since = _broken.Failing.Min(static way => way.Since),
            IsAlone = streams.Count == 0,
            Nodes = sides.Find(static side => side.Count == 1) is { } alone && !isSplit && _broken.Count > 1
                ? alone
                : [.. _broken.Failing.SelectMany(static way => new[] { way.From, way.To }).Distinct()],
            Subjects =
            [
                .. Subjects(stopped.Concat(doubled), Level.Broken), .. Subjects(cut, Level.Impaired),
                .. streams.Select(static stream => ((UniqueId)stream.Id, Level.Impaired)),
            ],
        });

        static bool IsMember(GroupView group, PeerId node) => group.Members.Any(member => member.Node == node);
    }

    /// <summary>The sentence, the ends between which nothing passes, and whether more than one node is on the far side.</summary>
    private (string What, string Ends, bool IsSplit) DescribeSplit(List<List<PeerId>> sides)
    {
        if (sides.Count == 0 || _broken.Count == 1)
        {
            var first = _broken.Failing.Select(way => NamesOf([way.From, way.To])).Order(Words.Order).First();
            return _broken.Count == 1
                ? ($"{first} do not reach each other.", first, false)
                : ($"{Words.Count(_broken.Count)} pairs of nodes do not reach each other, such as {first}.", "those nodes", false);
        }

        if (sides.Count == 2 && sides.Find(static side => side.Count == 1) is [var alone] side)
        {
            var others = NamesOf(sides.Single(other => other != side));
            return ($"{_picture.NameOf(alone)} is cut off from {others}.", $"{_picture.NameOf(alone)} and the others", false);
        }

        var tags = sides.ConvertAll(one => TagOf(one, sides.Where(other => other != one).SelectMany(static other => other)));
        if (!tags.Contains(null))
            return ($"The network is split: {Words.List(tags.OfType<string>())} do not reach each other.", Words.List(tags.OfType<string>()), true);
        var named = sides.Select(NamesOf).Order(Words.Order).ToList();
        return named.Count == 2
            ? ($"The network is split: {named[0]} do not reach {named[1]}.", "the two sides", true)
            : ($"The network is split into {named.Count} parts: {string.Join("; ", named.Take(4))}{(named.Count > 4 ? "; and more" : "")}.", "the parts", true);
    }

    private void FindSilentNodes()
    {
        var silent = _picture.Nodes.Where(static node => node.State == NodeState.Silent).Select(static node => node.Id).ToList();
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
            Say(lastCopy, "is kept by one node: one more loss, and the content is gone.", "are kept by one node each: one more loss, and the content is gone."));
        var (names, them) = (NamesOf(silent), Words.Of(silent.Count, "it", "them"));
        var problem = new Problem(
            gone.Count + dry.Count > 0 ? Level.Broken : Level.Impaired,
            $"{names} {Words.Of(silent.Count, "does", "do")} not answer.",
            WhySilent(silent),
            consequences.Length > 0 ? consequences : $"No group needs {them}.",
            HasEnded(silent)
                ? $"Start {names} again. {Words.Of(silent.Count, "It takes its place by itself.", "They take their places by themselves.")}"
                : $"If {names} still {Words.Of(silent.Count, "runs", "run")}, let UDP through to {them}: {LookAtTheWay}. If not, start {them} again.")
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

    private bool HasEnded(IReadOnlyList<PeerId> nodes) =>
        nodes.Count > 0 && nodes.All(node => _nodes[node].Silence?.Why is Silence.PortClosed or Silence.OtherKey);

    private string WhySilent(List<PeerId> silent)
    {
        var reasons = silent.GroupBy(node => _nodes[node].Silence?.Why ?? default).OrderByDescending(static alike => alike.Key)
            .Select(alike => $"{NamesOf(alike)}: {Words.Reason(alike.Key, alike.Count())}.");
        var place = silent.Count > 1 && !HasEnded(silent) ? TagOf(silent, _nodes.Keys.Where(node => !IsSilent(node))) : null;
        return Words.Join([.. reasons, place is null ? "" : $"They are all of {place}: perhaps the connection to it is cut."]);
    }

    private void FindUnseen()
    {
        var unseen = _picture.Nodes.Where(static node => node.State == NodeState.Unseen).ToList();
        if (unseen.Count == 0)
            return;
        var (names, them) = (NamesOf(unseen.Select(static node => node.Id)), Words.Of(unseen.Count, "it", "them"));
        _problems.Add(new Problem(
            Level.Impaired,
            $"{names} cannot be reached from here.",
            $"Other nodes reach {them}, and {_picture.SeenFrom} does not.",
            $"Figures of {them} are missing here.",
            $"Let UDP through between {_picture.SeenFrom} and {names}, or give them a relay.")
        { Since = unseen.Min(static node => node.Silence?.Since), Nodes = [.. unseen.Select(static node => node.Id)] });
    }
}
