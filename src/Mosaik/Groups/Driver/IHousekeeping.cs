namespace Mosaik.Groups.Driver;

/// <summary>A state machine with housekeeping commands, which store no application data. Lease renewals are an example.</summary>
internal interface IHousekeeping
{
    /// <summary>
    /// Whether an encoded command is housekeeping. In a conflict, a history that has only such commands loses to any other history.
    /// </summary>
    bool IsHousekeeping(ReadOnlySpan<byte> command);
}
