namespace Mosaik.Groups;

/// <summary>
/// A state machine that can be reset to its initial state, so that the group can rebuild it after committed entries are
/// rolled back. The alternative is to join with a factory.
/// </summary>
public interface IResettable
{
    /// <summary>Resets the state machine to its initial state.</summary>
    void Reset();
}
