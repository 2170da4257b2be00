namespace Mosaik.Groups.Driver.Ports;

/// <summary>
/// A place outside the data directories in which a deployment keeps its cluster id. A node that starts later gets the id from there as its
/// <c>ClusterId</c>, so the loss of all volumes is not mistaken for a first installation.
/// </summary>
internal interface IClusterRecord
{
    /// <summary>Names the record in a sentence for operators.</summary>
    string Description { get; }

    /// <summary>Writes the id.</summary>
    /// <param name="id">The id.</param>
    /// <param name="replaces">Whether to replace another id. Otherwise the first writer wins, so that the record does not change.</param>
    /// <param name="cancellationToken">Cancels the write.</param>
    /// <exception cref="IOException">The record cannot be written.</exception>
    Task WriteAsync(Guid id, bool replaces, CancellationToken cancellationToken);
}
