using System.CommandLine;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Raft.Verifying;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Primitives;

namespace Mosaik.Cli.Cluster;

/// <summary><c>mosaik cluster repair</c>: copies one member's state to the members whose state differs, one at a time.</summary>
internal static class ClusterRepairCommand
{
    private static readonly Argument<string?> Group = new("GROUP")
    {
        Description = "The name of a group or collection, or at least the first 6 digits of its id.",
        Arity = ArgumentArity.ExactlyOne,
    };

    private static readonly Option<string> From = new("--from")
    {
        Description = "The node whose state all members get: its name, or at least the first 6 digits of its id.",
        Required = true,
    };

    public static Command Create()
    {
        var command = ClusterCommands.Create("repair", "Replaces the state of a group's differing members with the state of one member.", RunAsync, Group);
        command.Add(From);
        return command;
    }

    private static async Task<int> RunAsync(ClusterSession session, CancellationToken cancellation)
    {
        var (context, parseResult) = (session.Context, session.Context.ParseResult);
        session.IncludesAllGroups = true;
        var (members, verdict) = await VerifyAsync(session, cancellation);
        var sourceName = parseResult.GetRequiredValue(From);
        if (members.Where(member => session.MatchesNameOrId(member.Node, sourceName)).ToList() is not [{ Node: var source }])
            throw new ToolException($"--from must name exactly one of the members {ClusterVerifyCommand.FormatNames(session, members.Select(static member => member.Node))}");
        if (verdict.Differing.Length == 0)
            throw new ToolException("no member has a different state, so nothing was changed");
        if (verdict.Skipped.Length > 0)
            throw new ToolException($"{ClusterVerifyCommand.FormatNames(session, verdict.Skipped)} could not be compared; finish the rollout or stop those nodes, and try again");
        if (session.FindBlocker(members[0]) is { } blocker)
            throw new ToolException($"{members[0].DisplayName} cannot be repaired: {blocker}");
        var targets = verdict.Agreeing.Contains(source) ? verdict.Differing : [.. verdict.Differing.Concat(verdict.Agreeing).Except([source])];
        string[] risks =
        [
            $"The state of {ClusterVerifyCommand.FormatNames(session, targets)} will be replaced with the state of {session.GetNodeName(source)}. This cannot be undone.",
            "Each of these members is offline while it copies the state. Writes wait meanwhile if the quorum needs that member.",
        ];
        await ClusterCommands.ConfirmAsync(parseResult, risks, cancellation);

        // The members that keep their state save it first. Otherwise a restart would apply their commands again, possibly with other results.
        var comparedMembers = verdict.Agreeing.Concat(verdict.Differing).ToHashSet();
        foreach (var target in members.Where(member => comparedMembers.Contains(member.Node)).OrderBy(member => targets.Contains(member.Node)))
        {
            var origin = targets.Contains(target.Node) ? source : target.Node;
            if (!await ClusterCommands.TrySendRequestAsync(context, target, () => RepairMemberAsync(session, target, origin, cancellation)))
                throw new ToolException($"the repair has stopped at {session.GetNodeName(target.Node)}");
        }

        (_, verdict) = await VerifyAsync(session, cancellation);
        if (verdict.Differing.Length > 0)
            throw new ToolException("the states differ again, so Apply is probably not deterministic; stop the commands, repeat the repair, and then correct Apply");
        await parseResult.InvocationConfiguration.Error.WriteLineAsync(
            $"{ClusterVerifyCommand.FormatNames(session, verdict.Agreeing)} have the same state at log index {verdict.Index}", CancellationToken.None);
        return ExitCode.Success;
    }

    // A restart reads the new snapshot, so older files do no harm to a repair.
    private static async Task<string?> RepairMemberAsync(ClusterSession session, MemberReport member, PeerId source, CancellationToken cancellation) =>
        await session.Client.RepairAsync(member, source, cancellation) is { } reason and not GroupDriver.OldFilesRemainReason ? reason : null;

    private static async Task<(MemberReport[] Members, StateVerdict Verdict)> VerifyAsync(ClusterSession session, CancellationToken cancellation)
    {
        if (await session.QueryMembersAsync(session.Context.ParseResult.GetValue(Group), cancellation) is not [var members])
            throw new ToolException("several groups have that name; pass the id that 'mosaik cluster verify' prints");
        var (verdict, refusal) = await ClusterVerifyCommand.VerifyAsync(session, members, cancellation);
        return (members, verdict ?? throw new ToolException($"{members[0].DisplayName} cannot be verified: {refusal}"));
    }
}
