namespace Mosaik.Groups.Driver.Clocks;

/// <summary>Marks a state machine for <see cref="Protocol.AgreedClock.FollowsCalendar"/>. It must accept a time that decreases.</summary>
internal interface IFollowsCalendar
{
    /// <summary>Is called on the leader's loop while the agreed time waits for any command that can rewind it.</summary>
    void OnRewindDue();
}
