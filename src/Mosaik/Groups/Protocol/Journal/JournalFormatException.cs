namespace Mosaik.Groups.Protocol.Journal;

/// <summary>A later version has written this. It is left as it is: that version can still read it.</summary>
internal sealed class JournalFormatException : IOException
{
    public JournalFormatException(uint format)
        : base($"It has format {format}, which a later version of Mosaik has written; this one reads format {JournalBlock.Format}.")
    {
    }

    public JournalFormatException(string place)
        : base($"There is something in {place} that a later version of Mosaik has written.")
    {
    }
}
