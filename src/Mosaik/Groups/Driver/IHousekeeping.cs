namespace Mosaik.Groups.Driver;

/// <summary>A state machine with housekeeping commands, which store no application data. Lease renewals are an example.</summary>
internal interface IHousekeeping
{
    /// <summary>
    /// Returns whether an encoded command is a housekeeping command. If two independently created logs (histories) of a group conflict, a
    /// log that contains only housekeeping commands is discarded in favor of the other log.
    /// </summary>
    bool IsHousekeeping(ReadOnlySpan<byte> command);
}
