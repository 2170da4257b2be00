using System.CommandLine;
using Mosaik.Groups.Protocol.Raft.Verifying;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Networking;
using Mosaik.Primitives;

namespace Mosaik.Cli.Cluster;

/// <summary><c>mosaik cluster verify</c>: has the leader of each group compare the hashes of its members' states.</summary>
internal static class ClusterVerifyCommand
{
    public static Command Create() => ClusterCommands.Create(
        "verify", "Compares the states of each group's members at one log index. Fails if a member differs, or if a group has no leader.", RunAsync);

    /// <summary>Returns the leader's verdict, or the reason why there is none.</summary>
    public static async Task<(StateVerdict? Verdict, string? Refusal)> VerifyAsync(ClusterSession session, MemberReport[] members, CancellationToken cancellation)
    {
        if (members.Where(static member => member.HasFlag(MemberReportFlags.IsLeader)).ToList() is not [var leader])
            return (null, "it has no single leader that can compare states; run 'mosaik status'");
        try
        {
            return await session.Client.VerifyAsync(leader, cancellation);
        }
        catch (Exception error) when (error is LinkException or MosaikTimeoutException)
        {
            return (null, $"its leader has not answered: {error.Message}");
        }
    }

    public static string FormatNames(ClusterSession session, IEnumerable<PeerId> peers) =>
        peers.Any() ? string.Join(' ', peers.Select(session.GetNodeName).Order(Phrases.NaturalOrder)) : "-";

    private static async Task<int> RunAsync(ClusterSession session, CancellationToken cancellation)
    {
        var parseResult = session.Context.ParseResult;
        session.IncludesAllGroups = true;
        var groups = await session.QueryMembersAsync(parseResult.GetValue(ClusterCommands.Group), cancellation);
        if (groups.Count == 0)
            throw new ToolException("no running node has a group, or the nodes run a version that cannot compare states");
        List<(MemberReport Group, StateVerdict? Verdict, string? Refusal)> results = [];
        foreach (var members in groups) // one at a time, because hashing takes the members' CPU time
        {
            var (verdict, refusal) = await VerifyAsync(session, members, cancellation);
            results.Add((members[0], verdict, refusal));
        }

        var rows = results.ConvertAll(result => FormatRow(session, result.Group, result.Verdict, result.Refusal));
        ClusterCommands.PrintTable(parseResult, ["group", "id", "index", "equal", "different", "skipped", "result"], rows);
        if (results.Exists(static result => result.Verdict is { Skipped.Length: > 0 }))
        {
            await parseResult.InvocationConfiguration.Error.WriteLineAsync(
                "a member is skipped if it is alone, catches up or runs another release, or if its state machine needs IStateChecksum to be compared", CancellationToken.None);
        }

        if (results.Find(static result => result.Verdict is { Differing.Length: > 0 }).Group is { } differing)
            throw new ToolException($"members have different states; run 'mosaik cluster repair {differing.Group:S} --from NODE', and then correct the cause");
        return results.Exists(static result => result.Verdict is null) ? throw new ToolException("not every group could be verified") : ExitCode.Success;
    }

    private static string[] FormatRow(ClusterSession session, MemberReport group, StateVerdict? verdict, string? refusal)
    {
        string[] groupCells = [group.DisplayName, $"{group.Group:S}"];
        if (verdict is null)
            return [.. groupCells, "-", "-", "-", "-", $"failed: {refusal}"];
        var result = verdict.Differing.Length > 0 ? "different" : verdict.Agreeing.Length > 0 ? "equal" : "not compared";
        PeerId[][] lists = [verdict.Agreeing, verdict.Differing, verdict.Skipped];
        return [.. groupCells, $"{verdict.Index}", .. lists.Select(peers => FormatNames(session, peers)), result];
    }
}
