namespace Mosaik.Groups.Driver.Ports;

/// <summary>Persists the ids of the cluster to which the node's data belongs. The caller serializes its changes.</summary>
internal interface IClusterIdStore
{
    /// <summary>Reads the stored ids, and starts the background writer. The call blocks.</summary>
    /// <exception cref="StorageException">The directory cannot be read.</exception>
    List<Guid> Load();

    /// <summary>Writes the ids in the background.</summary>
    void Store(IEnumerable<Guid> ids);

    /// <summary>Stops the background writer and waits for the last write. The wait has a timeout in case the disk hangs.</summary>
    Task StopAsync();
}
