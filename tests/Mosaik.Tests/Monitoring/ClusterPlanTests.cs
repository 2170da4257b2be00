using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Primitives;

namespace Mosaik.Tests.Monitoring;

/// <summary>The decisions of <c>mosaik cluster</c>, and the messages that they are based on.</summary>
public sealed class ClusterPlanTests
{
    private const MemberReportFlags Voter = MemberReportFlags.HasData | MemberReportFlags.CanVote;

    private static readonly GroupHistory Blue = new(UniqueId.From("blue"), UniqueId.From("blue"), 1, 1), Green = new(UniqueId.From("green"), UniqueId.From("green"), 2, 2);
    private static readonly GroupHistory Recovered = new(UniqueId.From("recovered"), UniqueId.From("blue"), 1, 3) { SupersededIds = [UniqueId.From("blue")] };
    private static readonly MemberReport A = Member("a", 2, 9), B = Member("b", 3, 5), C = Member("c", 3, 6);
    private static readonly MemberReport Fenced = B with { History = Green, ConflictingHistoryId = Blue.Id, Flags = Voter | MemberReportFlags.IsFenced };

    [Fact]
    public void The_survivor_has_the_highest_term_then_the_longest_log_then_a_disk()
    {
        var stored = C with { Flags = Voter | MemberReportFlags.IsStored };
        Assert.Same(B, RecoveryPlan.FromReports([A, B]).Survivor);
        Assert.Same(C, RecoveryPlan.FromReports([A, B with { Flags = stored.Flags }, C]).Survivor);
        Assert.Same(stored, RecoveryPlan.FromReports([C, stored]).Survivor);
    }

    [Theory, InlineData(true), InlineData(false)]
    public void A_learner_or_suspended_member_is_not_promoted_but_its_longer_log_is_reported(bool isLearner)
    {
        var ahead = C with { Flags = isLearner ? MemberReportFlags.HasData : Voter | MemberReportFlags.IsSuspended };
        Assert.Equal(new RecoveryPlan(RecoveryVerdict.Recover, A, ahead), RecoveryPlan.FromReports([A, ahead]));
        Assert.Equal(RecoveryVerdict.NoSurvivor, RecoveryPlan.FromReports([A with { Flags = MemberReportFlags.CanVote }, ahead]).Verdict);
    }

    [Fact]
    public void A_quorum_that_a_member_or_the_operator_reaches_prevents_a_recovery()
    {
        Assert.Equal(RecoveryVerdict.HasQuorum, RecoveryPlan.FromReports([A with { Flags = Voter | MemberReportFlags.HasLeader }, C]).Verdict);
        Assert.Equal(RecoveryVerdict.HasQuorum, RecoveryPlan.FromReports([A, C with { QuorumShortfall = 0 }]).Verdict);
        var isolated = C with { DisconnectedVoters = [new GroupMember(A.Node, A.Incarnation)] };
        Assert.Equal(RecoveryVerdict.Disconnected, RecoveryPlan.FromReports([A, isolated]).Verdict);
        Assert.Equal(RecoveryVerdict.VoterLogNotLoaded, RecoveryPlan.FromReports([isolated], A.Node).Verdict);
        Assert.Same(isolated, RecoveryPlan.FromReports([A with { Incarnation = Incarnation.FromRaw("a restarted node"u8) }, isolated]).Survivor);
    }

    [Fact]
    public void Logs_of_different_histories_are_not_compared()
    {
        Assert.Equal(RecoveryVerdict.Conflict, RecoveryPlan.FromReports([A, C with { History = Green }]).Verdict);
        Assert.Equal(RecoveryVerdict.Conflict, RecoveryPlan.FromReports([Fenced]).Verdict);
        Assert.Equal(A.Node, RecoveryPlan.FromReports([A with { History = Recovered }, C]).Survivor?.Node);
    }

    [Fact]
    public void A_conflict_lists_the_older_history_first_even_if_it_is_gone_or_has_been_recovered()
    {
        Assert.Null(ConflictPlan.FromReports([A, C]));
        Assert.Equal([(Blue.Id, 2), (Green.Id, 1)], SidesOf(Fenced, A, C));
        Assert.Equal([(Blue.Id, 0), (Green.Id, 1)], SidesOf(Fenced));
        Assert.Equal([(Blue.Id, 1), (Green.Id, 0)], SidesOf(A with { ConflictingHistoryId = Green.Id }));
        var plan = ConflictPlan.FromReports([Fenced, A with { History = Recovered }]);
        Assert.NotNull(plan);
        Assert.Equal([Green.Id], plan.GetHistoriesToDiscard(plan.Sides[0]));
        Assert.Equal(new[] { Blue.Id, Recovered.Id }.Order(), plan.GetHistoriesToDiscard(plan.Sides[1]));

        static (UniqueId, int)[] SidesOf(params MemberReport[] members) => [.. ConflictPlan.FromReports(members)?.Sides.Select(static side => (side.Id, side.Members.Count)) ?? []];
    }

    [Fact]
    public void Messages_round_trip_and_corrupted_ones_cause_no_exception()
    {
        var request = new ClusterRequest("shop", ClusterOperation.Keep, "carts", Blue.Id, UniqueId.From("proof"), [Green.Id]).Encode();
        Assert.Equal(request, ClusterRequest.Decode([.. request, 1])?.Encode());
        Assert.Null(ClusterRequest.Decode(request.AsSpan(..^1)));
        foreach (var bytes in Mutator.Mutate(request, 5000, seed: 1))
            Assert.InRange(ClusterRequest.Decode(bytes)?.Encode().Length ?? 0, 0, ClusterRequest.MaxBytes);
        var decode = new ClusterRequest("shop", ClusterOperation.Decode, "carts", default, default, []) { TableId = ulong.MaxValue };
        Assert.Equal(ulong.MaxValue, ClusterRequest.Decode(decode.Encode())?.TableId);
        ClusterReply[] replies =
        [
            new ClusterReply.Decoded([null, "no"]),
            new ClusterReply.End("no"), new ClusterReply.ExportHeader("map of u8, u8", "AA==", 2), new ClusterReply.Batch([new([[1], [2, 3]], 4)]),
            new ClusterReply.Member(Fenced with { Name = "carts", KeyFingerprint = Green.Id, DisconnectedVoters = [new GroupMember(A.Node, default)] }),
        ];
        foreach (var reply in replies.Select(static reply => reply.Encode()))
        {
            Assert.Equal(reply, ClusterReply.Decode([.. reply, 1])?.Encode());
            Assert.Null(ClusterReply.Decode(reply.AsSpan(..^1)));
            foreach (var bytes in Mutator.Mutate(reply, 5000, seed: 2))
            {
                if (ClusterReply.Decode(bytes) is not ClusterReply.Member { Report: var report })
                    continue;
                Assert.DoesNotContain(report.DisplayName, char.IsControl);
                Assert.NotEqual(1, ConflictPlan.FromReports([A, report])?.Sides.Count);
                Assert.Null(RecoveryPlan.FromReports([A, report]).Survivor?.ConflictingHistoryId);
            }
        }
    }

    private static MemberReport Member(string name, ulong term, ulong index) =>
        new(SecretKey.FromText(name).PeerId, "carts", Voter) { History = Blue, LastLogPosition = new(new Term(term), new LogIndex(index)), QuorumShortfall = 1 };
}
