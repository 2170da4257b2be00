namespace Mosaik.Groups.Driver.Clocks;

/// <summary>
/// Implemented by a state machine that stores absolute times (see <see cref="Protocol.AgreedClock.FollowsWallClock"/>). The group's clock is
/// set back if it is far ahead of real time, so the state machine must tolerate decreasing timestamps.
/// </summary>
internal interface IWallClockStateMachine
{
    /// <summary>
    /// Called on the leader's event loop when the group's clock must be set back. The implementation should submit a command, because only
    /// a command's timestamp can change the clock.
    /// </summary>
    void OnClockRewindRequired();
}
