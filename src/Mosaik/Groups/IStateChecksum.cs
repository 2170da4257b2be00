namespace Mosaik.Groups;

/// <summary>
/// A state machine that supplies the checksum by which the members of its group compare their states. Without this interface, the members
/// compare only a typed state (<see cref="ISnapshotable{TState}"/>).
/// </summary>
/// <remarks>Only members that run the same build of the state machine's assembly compare their checksums, so a release can change the algorithm.</remarks>
public interface IStateChecksum
{
    /// <summary>
    /// Returns a checksum of the replicated state. The group applies no commands meanwhile, so a large state should update its checksum in
    /// <c>Apply</c>. The result must not depend on the order of a hash table or on <see cref="object.GetHashCode"/>, which differ between processes.
    /// </summary>
    /// <returns>The checksum, or null to exclude this member from the comparison.</returns>
    ulong? GetChecksum();
}
