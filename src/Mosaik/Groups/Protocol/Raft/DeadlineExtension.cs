namespace Mosaik.Groups.Protocol.Raft;

/// <summary>Puts deadlines off while that which they wait behind moves (docs/protocol/groups.md#slow-links).</summary>
internal sealed class DeadlineExtension
{
    /// <summary>What is lost must not wait for as long as other things move.</summary>
    public static readonly TimeSpan Longest = TimeSpan.FromMinutes(10);

    private TimeSpan _until = TimeSpan.MinValue;

    /// <summary>Nothing is due before a time.</summary>
    public void Extend(TimeSpan until) => _until = until;

    /// <summary>When something is due that would be at a deadline if nothing moved.</summary>
    public TimeSpan Of(TimeSpan deadline) =>
        _until <= deadline ? deadline : _until - deadline < Longest ? _until : deadline + Longest;
}
