namespace Mosaik.Groups.Persistence.Driver;

/// <summary>A group that is being left has stopped waiting for its disk.</summary>
internal sealed class DiskHangsException() : Exception("The disk does not respond.");
