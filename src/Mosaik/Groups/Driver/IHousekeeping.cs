namespace Mosaik.Groups.Driver;

/// <summary>A state machine with commands that store no data of the application, such as lease renewals.</summary>
internal interface IHousekeeping
{
    /// <summary>Whether an encoded command is of that kind. A history with only such commands yields to any other.</summary>
    bool IsHousekeeping(ReadOnlySpan<byte> command);
}
