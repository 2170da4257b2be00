using Mosaik.FileSystem;
using Mosaik.Groups.Driver.Layouts;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Storage.Protocol;

namespace Mosaik.Storage.Driver;

/// <summary>Reads the layout (serialization schema) that a group's directory records. Runs on a disk thread while the event loop waits.</summary>
internal static class StoredLayouts
{
    /// <summary>Compares the recorded layout with this release's layout, without modifying any file.</summary>
    /// <returns>False if the directory has entries that this release would misread.</returns>
    /// <exception cref="IOException">The directory cannot be read.</exception>
    public static bool CheckCompatibility(LayoutGuard guard, IDisk directory)
    {
        if (GroupFile.Read(directory) is not { Layout: { } text } file)
            return true;
        if (LayoutRecord.Parse(text) is not { } storedLayout)
        {
            guard.LogUnreadableLayout(directory.Path);
            return true;
        }

        // Accept a directory without log entries regardless of its layout. It contains no data to misread, and may have been created by a
        // release that the group rejected.
        if (storedLayout.Equals(guard.Record.Layout) || !DirectoryProbe.Run(directory, file).HasEntries)
            return true;
        return guard.AcceptStoredLayout(storedLayout);
    }

    /// <summary>
    /// Returns the layout to record when a compatible directory is opened. A directory with log entries keeps its stored layout until a new
    /// entry is appended (<see cref="GroupFileRecorder.WriteIfChanged"/>).
    /// </summary>
    /// <exception cref="IOException">The directory cannot be read.</exception>
    public static LayoutRecord GetInitialRecord(LayoutGuard guard, IDisk directory)
    {
        if (GroupFile.Read(directory) is not { Layout: { } text } file || LayoutRecord.Parse(text) is not { } storedLayout)
            return guard.Record;
        var keepsStoredLayout = !storedLayout.Equals(guard.Record.Layout) && DirectoryProbe.Run(directory, file).HasEntries;
        return keepsStoredLayout ? new LayoutRecord(storedLayout) : guard.Record;
    }
}
