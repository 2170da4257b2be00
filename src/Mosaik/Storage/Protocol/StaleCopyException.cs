namespace Mosaik.Storage.Protocol;

/// <summary>
/// Thrown when a directory is marked as an outdated copy. At an earlier startup, peers reported that this member had lost data that it had
/// previously persisted.
/// </summary>
internal sealed class StaleCopyException() : IOException("Other members reported this at an earlier startup.");
