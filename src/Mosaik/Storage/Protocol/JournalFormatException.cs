namespace Mosaik.Storage.Protocol;

/// <summary>Thrown when a newer release wrote the data in a format that this release cannot read. The files are left unchanged.</summary>
internal sealed class JournalFormatException : IOException
{
    public JournalFormatException(uint format)
        : base($"A newer version of Mosaik wrote it in format {format}; this version reads format "
            + $"{JournalBlock.FormatVersion}.")
    {
    }

    public JournalFormatException(int level, int maxLevel, bool hasOutbox)
        : base($"A newer release has activated feature level {level} in it; this release supports level {maxLevel}."
            + (hasOutbox ? " Each name in the state machine's WorkQueues adds a level, so a rollback must keep the queues that the newer release has added." : ""))
    {
    }

    public JournalFormatException(string location)
        : base($"A newer version of Mosaik wrote data in {location} that this version cannot read.")
    {
    }
}
