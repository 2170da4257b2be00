using System.Text;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Networking;

namespace Mosaik.Hosting.Driver.Records;

/// <summary>Keeps the cluster id in a file that all replicas of one machine share, as those of the Compose setup do.</summary>
internal sealed class FileClusterRecord(string path) : IClusterRecord
{
    public string Description => $"the file {path}";

    /// <summary>Returns the recorded id, or null if the cluster has not been bootstrapped.</summary>
    /// <exception cref="MosaikConfigurationException">The file or its directory cannot be read, so the cluster may exist.</exception>
    public string? Read()
    {
        try
        {
            return $"{Guid.Parse(File.ReadAllText(path))}";
        }
        catch (FileNotFoundException)
        {
            return null;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException or FormatException)
        {
            throw new MosaikConfigurationException(
                ClusterRecords.Variable,
                $"names {Description}, from which the cluster id cannot be read ({error.Message}). Mount its directory, and let the service's user write to it. "
                + "Delete a damaged file, which a replica with data then writes again");
        }
    }

    public async Task WriteAsync(Guid id, bool replaces, CancellationToken cancellationToken)
    {
        var temporaryPath = $"{path}.{Path.GetRandomFileName()}";
        try
        {
            if (File.Exists(path) && (!replaces || (await File.ReadAllTextAsync(path, cancellationToken).ConfigureAwait(false)).Trim() == $"{id}"))
                return;
            try
            {
                using (var file = File.OpenHandle(temporaryPath, FileMode.CreateNew, FileAccess.Write, options: FileOptions.WriteThrough))
                    await RandomAccess.WriteAsync(file, Encoding.ASCII.GetBytes($"{id}\n"), 0, cancellationToken).ConfigureAwait(false);
                File.Move(temporaryPath, path, overwrite: replaces);
            }
            finally
            {
                File.Delete(temporaryPath);
            }
        }
        catch (IOException) when (!replaces && File.Exists(path))
        {
            // Another replica has written the record meanwhile.
        }
        catch (UnauthorizedAccessException error)
        {
            throw new IOException(error.Message, error);
        }
    }
}
