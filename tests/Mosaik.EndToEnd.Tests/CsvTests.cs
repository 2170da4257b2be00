using System.Text;
using System.Text.Json;
using Mosaik.Cli;
using Mosaik.Cli.Collections;
using Mosaik.Cli.Csv;
using Mosaik.Codecs.Protocol;
using Mosaik.Postcard;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;

namespace Mosaik.EndToEnd.Tests;

/// <summary>A CSV file gives the same rows in every dialect, or a message that names the cause. The tests need no network.</summary>
public sealed class CsvTests
{
    private const string Header = "key,Name,Credit,Joined,Note\n";
    private const string Ann = """{"key":1,"value":{"Name":"Zoë","Credit":1234.5,"Joined":"2030-01-31","Note":null}}""";

    private enum Tier { Free, Gold }

    [Theory]
    [InlineData(Header + "1,Zoë,1234.5,2030-01-31,")]
    [InlineData("\ufeffsep=;\r\nCustomers;;;;\r\n;;;;\r\nKEY;name;Credit;Joined;Note\r\n\r\n1;Zoë;1.234,5;31.01.2030;\r\n;;;;\r\n")]
    [InlineData("The \"best\" customers\nkey\tName\tCredit\tJoined\tNote\t\n1\tZoë\t1 234,5\t1/31/2030 12:00 AM\t\t")]
    [InlineData("key, Name, Credit, Joined, Note\r1.0, Zoë, 1234.5, 31 Jan 2030, \r")]
    [InlineData(Header + "1,\"Zoë\",\"1,234.5\",\"January 31, 2030\",")]
    public void Dialects_give_the_same_row(string file) => Assert.Equal([Ann], Import<int, Customer>(file));

    [Theory]
    [InlineData(Header + "1,a,1,01/02/2030,", "line 2 of 'f': in the column Joined, '01/02/2030' is ambiguous", "--date-order")]
    [InlineData(Header + "1,a,1,31/01/30,", "Joined", "four digits")]
    [InlineData(Header + "1,a,\"1,234\",2030-01-31,", "'1,234' is ambiguous", "--decimal")]
    [InlineData(Header + "1,a,1.234,2030-01-31,\n2,\"a\nb\",\"1,5\",2030-01-31,", "line 3", "both 1.234 and 1,5")]
    [InlineData("key;Name;Credit;Joined\n1;a;1.234;2030-01-31", "'1.234' is ambiguous", "--decimal")]
    [InlineData(Header + "1.000,a,1,2030-01-31,", "'1.000' is ambiguous", "--decimal")]
    [InlineData(Header + "1E+09,a,1,2030-01-31,", "key", "dropped digits")]
    [InlineData(Header + "1,a,5 EUR,2030-01-31,", "Credit", "not a number")]
    [InlineData(Header + "1,a,1,5,2030-01-31,x", "6 cells", "quote each cell")]
    [InlineData(Header + "1,a,1", "3 cells", "header")]
    [InlineData(Header + "1,a,1,2030-01-31,\"x\n2,b,1,2030-01-31,", "line 2", "not closed")]
    [InlineData(Header + "1,a,1,31/01/2030,\n2,a,1,01/02/2030,\n3,a,1,01/31/2030,", "line 3", "--date-order")]
    [InlineData(Header + "1,a,,2030-01-31,", "requires Credit", "empty cell")]
    [InlineData(Header + "1,a,1,2030-01-31,\n01,b,1,2030-01-31,", "line 3", "same key as line 2")]
    [InlineData(Header + "1,a,1,2030-01-31,\\N", "line 2", "--null '\\N'")]
    [InlineData(Header + "1,NULL,1,2030-01-31,", "line 2", "--null 'NULL'")]
    [InlineData("key,Name,Note\n1,a,", "lacks a column for Credit, Joined", "nothing was imported")]
    [InlineData("key,Name,Credit,Joined,Nte\n", "'Nte' is none of", "--column")]
    [InlineData("key,Name,name,Credit,Joined\n", "several columns stand for Name", "line 1")]
    [InlineData("1,a,1,2030-01-31,", "no header row", "--column id=key")]
    [InlineData("\"key\",\"Name\",\"Credit\",\"Joined\",\"Note\"\n\"1\",\"a\",\"1\",\"2030-01-31\",\"\"", "quotes every cell", "--null")]
    public void A_refusal_names_the_cause(string file, string cause, string fix)
    {
        var message = Assert.Throws<ToolException>(() => Import<int, Customer>(file)).Message;
        Assert.True(message.Contains(cause, StringComparison.Ordinal) && message.Contains(fix, StringComparison.Ordinal), message);
    }

    [Fact]
    public void Options_decide_ambiguous_spellings_and_map_columns()
    {
        CsvOptions options = new() { DecimalSeparator = ',', IsDayFirst = false, Null = "NULL", Mappings = [("id", "key"), ("Kunde", "Name"), ("old", "")] };
        Assert.Equal(
            ["""{"key":1000,"value":{"Name":"","Credit":1.234,"Joined":"2030-01-02","Note":null}}"""],
            Import<int, Customer>("id;Kunde;old;Credit;Joined;Note\n1.000;;x;1,234;01/02/2030;NULL", options));
        Assert.Contains("--time-zone", Assert.Throws<ToolException>(() => Import<int, DateTimeOffset>("key,value\n1,2030-01-31 12:00")).Message, StringComparison.Ordinal);
        var zone = TimeZoneInfo.CreateCustomTimeZone("west", TimeSpan.FromHours(-3.5), null, null);
        Assert.Equal(["""{"key":1,"value":"2030-01-31T13:00:00-03:30"}"""], Import<int, DateTimeOffset>("key,value\n1,31/1/2030 1:00 PM", new() { TimeZone = zone }));
    }

    [Fact]
    public void A_file_of_PostgreSQL_is_read_verbatim() => Assert.Equal(
        ["""{"key":7,"value":{"Id":7,"Text":"'90s","IsPaid":true,"PlacedAt":"2030-01-31T12:00:00.5Z","Tier":1,"Photo":"/wA=","Tags":["a"],"Weight":1E-07}}"""],
        Import<long, Order>(
            "id,text,is_paid,placed_at,tier,photo,tags,weight\n7,'90s,t,2030-01-31 12:00:00.5+00,gold,\\xff00,\"[\"\"a\"\"]\",1e-07\n", new() { Mappings = [("id", "key")] }));

    [Fact]
    public void Ordinary_spellings_are_read()
    {
        AssertReads<TimeSpan>(("36:00:00", "\"1.12:00:00\""), ("1 day -02:00:00", "\"22:00:00\""), ("-3 days", "\"-3.00:00:00\""), ("1.02:00:00", "\"1.02:00:00\""), ("1 mon", null));
        AssertReads<TimeOnly>(("05:06:07,123", "\"05:06:07.1230000\""), ("1:05 PM", "\"13:05:00\""), ("25:00", null));
        AssertReads<DateTime>(("2030-01-31T05:06:07,123", "\"2030-01-31T05:06:07.123\""));
        AssertReads<bool>(("WAHR", "true"), ("Faux", "false"), ("maybe", null));
        AssertReads<TaskStatus>(("ran_to_completion", "5"), ("5", "5"));
        AssertReads<string[]>(("{}", "[]"), ("""{a b,NULL,"NULL","x\"\\"}""", """["a b",null,"NULL","x\"\\"]"""), ("{a", null), ("{a,}", null), ("{a}b", null), ("{{a}}", null));
        AssertReads<decimal[][]>(("{{1.234},{}}", "[[1.234],[]]"));

        // A null result stands for a refusal.
        static void AssertReads<T>(params (string Cell, string? Json)[] cases) => Assert.All(cases, static pair =>
        {
            var file = $"key;value\n1;\"{pair.Cell.Replace("\"", "\"\"", StringComparison.Ordinal)}\"";
            if (pair.Json is null)
                Assert.Throws<ToolException>(() => Import<int, T>(file));
            else
                Assert.Equal([$$"""{"key":1,"value":{{pair.Json}}}"""], Import<int, T>(file));
        });
    }

    [Fact]
    public void A_later_date_proves_the_order_of_its_column() =>
        Assert.Equal("""{"key":1,"value":"2024-02-01"}""", Import<int, DateOnly>("key;value\n1;01.02.2024\n2;31.01.2024")[0]);

    [Fact]
    public void A_link_table_needs_only_its_key()
    {
        string[] row = ["""{"key":{"Item1":1,"Item2":7},"value":{}}"""];
        CsvOptions options = new() { IsVerbatim = true, Mappings = [("list", "key.Item1"), ("track", "key.Item2")] };
        Assert.Equal(row, Import<(int, int), Link>("list,track\n1,7", options));
        Assert.Equal(row, Import<(int, int), Link>("key.Item1,key.Item2,value\n1,7,\"{}\""));
        Assert.Equal("list,track\n1,7", Export<(int, int), Link>(row, options with { Mappings = [.. options.Mappings, ("value", "")] }).File);
        Assert.Equal(["""{"key":"","value":{}}"""], Import<string, Link>("key\n\"\"\n"));
    }

    [Fact]
    public void An_export_merges_the_key_with_an_equal_id_and_warns_about_what_PostgreSQL_changes()
    {
        CsvOptions options = new() { IsVerbatim = true, Mappings = [("id", "key")] };
        var (file, warnings) = Export<long, Order>(["""{"key":7,"value":{"Id":7,"PlacedAt":"2030-01-31T12:00:00.1234567Z"}}"""], options);
        Assert.StartsWith("id,Text,IsPaid,PlacedAt,Tier,Photo,Tags,Weight\n7,\\D,", file, StringComparison.Ordinal);
        Assert.Contains("PlacedAt has fractions of a microsecond", warnings, StringComparison.Ordinal);
        Assert.Contains("Text has \\D", warnings, StringComparison.Ordinal);
        Assert.Contains("different values", Assert.Throws<ToolException>(() => Export<long, Order>(["""{"key":7,"value":{"Id":8}}"""], options)).Message, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData(',', '.', false, "key,Weight,Distance\n1,-1.125,1.4142135623730951")]
    [InlineData(';', '.', false, "key;Weight;Distance\n1;-01.125;1.4142135623730951")]
    [InlineData(';', ',', false, "key;Weight;Distance\n1;-01,125;1,4142135623730951")]
    [InlineData(',', '.', true, "key,'Weight,'Distance\n1,'-1.125,'1.4142135623730951")]
    [InlineData(';', ',', true, "key;'Weight;'Distance\n1;'-1,125;'1,4142135623730951")]
    public void Numbers_stay_numbers_with_a_warning_unless_they_are_protected(char delimiter, char separator, bool isProtected, string expected)
    {
        string[] rows = ["""{"key":1,"value":{"Weight":-1.125,"Distance":1.4142135623730951}}"""];
        var (file, warnings) = Export<int, Parcel>(rows, new() { Delimiter = delimiter, DecimalSeparator = separator, ProtectsNumbers = isProtected });
        Assert.Equal("\ufeff" + expected, file);
        Assert.Equal(isProtected ? 0 : 2, warnings.Split('\n').Count(static warning => warning.EndsWith("--protect-numbers", StringComparison.Ordinal)));
        Assert.Equal(rows, Import<int, Parcel>(file));
    }

    [Fact]
    public void An_export_warns_once_per_column_and_only_about_numbers_at_risk()
    {
        Assert.Equal(("\ufeffkey,value\n1,19.90\n2,1.2345", ""), Export<int, decimal>(CreateRows("19.90", "1.2345"), new()));
        Assert.Single(Export<int, decimal>(CreateRows("1.234", "2.345"), new()).Warnings.Split('\n'));
        Assert.Equal(("key,value\n1,1.234", ""), Export<int, decimal>(CreateRows("1.234"), new() { IsVerbatim = true }));
        var (file, warnings) = Export<int, decimal>(CreateRows("0.3333333333333333"), new());
        Assert.Equal(("\ufeffkey,'value\n1,'0.3333333333333333", true), (file, warnings.Contains("written as text", StringComparison.Ordinal)));

        static string[] CreateRows(params string[] values) => [.. values.Select(static (value, i) => $$"""{"key":{{i + 1}},"value":{{value}}}""")];
    }

    [Theory]
    [InlineData("12345678.91", false), InlineData("1234567890.12", true), InlineData("123456789012", true), InlineData("52.520006599", true)]
    public void A_number_that_Excel_would_shorten_is_named_or_protected(string number, bool isLong)
    {
        string[] rows = [$$"""{"key":1,"value":{{number}}}"""];
        var (file, warnings) = Export<int, decimal>(rows, new());
        Assert.Equal(($"\ufeffkey,value\n1,{number}", isLong), (file, warnings.Contains("the column value has numbers", StringComparison.Ordinal)));
        Assert.EndsWith(isLong ? $",'{number}" : $",{number}", Export<int, decimal>(rows, new() { ProtectsNumbers = true }).File, StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("May 5, 2030 10:00 AM", true), InlineData("Mon, 5 Jan 2030", true), InlineData("+1234567-1234-1234-1234-123456789012", true), InlineData("NULL", true)]
    [InlineData("01234567-1234-1234-1234-123456789012", false), InlineData("mark1@example.org", false), InlineData("Marketing Q3", false), InlineData("a; b-c", false)]
    public void An_export_marks_the_text_that_a_spreadsheet_would_change(string text, bool isMarked) => Assert.EndsWith(
        $",\"{(isMarked ? "'" : "")}{text}\"", Export<int, string>([$$"""{"key":1,"value":"{{text}}"}"""], new()).File, StringComparison.Ordinal);

    [Theory, InlineData("thanks;=1+1;"), InlineData(@"first line\n@SUM(A1)"), InlineData(@"a;\""+1")]
    public void An_export_has_no_formula_behind_a_semicolon_or_a_line_end(string json)
    {
        string[] rows = [$$"""{"key":1,"value":"{{json}}"}"""];
        var file = Export<int, string>(rows, new()).File;
        Assert.Equal(2, file.Split(';', '\n').Length);
        Assert.Equal(rows, Import<int, string>(file));
    }

    [Fact]
    public void The_null_of_another_program_is_read_as_the_option_or_the_quotation_marks_say()
    {
        const string File = "key,Name,Credit,Joined,Note\n1,\"NULL\",1,2030-01-31,\\N";
        Assert.Equal(["""{"key":1,"value":{"Name":"NULL","Credit":1,"Joined":"2030-01-31","Note":null}}"""], Import<int, Customer>(File, new() { Null = @"\N" }));
        Assert.Throws<ToolException>(() => Import<int, Customer>(File, new() { Null = "" }));
    }

    [Theory]
    [InlineData("1,SW1A\n2,10115"), InlineData("1,10115\n2,SW1A"), InlineData("1,\"SW1A\"\n2,\"10115\""), InlineData("1,a\n2,{}")]
    public void A_column_of_an_undescribed_type_has_one_kind(string rows)
    {
        Assert.Matches("^line 3 .*--text value ", Assert.Throws<ToolException>(() => Import<int, JsonElement>("key,value\n" + rows)).Message);
        Assert.All(Import<int, JsonElement>("key,value\n" + rows, new() { TextMembers = ["value"] }), static row => Assert.EndsWith("\"}", row, StringComparison.Ordinal));
    }

    [Theory, InlineData(false), InlineData(true)]
    public void An_export_declares_the_kind_of_each_cell_of_an_undescribed_type(bool isVerbatim)
    {
        string[] values = ["\"SW1A\"", "\"10115\"", "10115", "true", "[1]"];
        string[] rows = [.. values.Select(static (value, i) => $$"""{"key":{{i}},"value":{{value}}}""")];
        Assert.Equal(rows, Import<int, JsonElement>(Export<int, JsonElement>(rows, new() { IsVerbatim = isVerbatim }).File));
        Assert.Equal(rows[..2], Import<int, JsonElement>(Export<int, JsonElement>(rows[..2], new() { IsVerbatim = isVerbatim }).File, new() { TextMembers = ["value"] }));
    }

    [Theory, InlineData("utf-8", 0xff), InlineData("utf-16", 0xd8), InlineData("utf-16BE", 0xd8)]
    public void Invalid_bytes_are_refused_with_their_line_also_after_a_byte_order_mark(string name, byte invalid)
    {
        var encoding = Encoding.GetEncoding(name);
        using var file = new ImportFile(new MemoryStream([.. encoding.Preamble, .. encoding.GetBytes("ä\r\n\r"), invalid, invalid, .. encoding.GetBytes("\n")]), "'f'");
        Assert.Equal("ä", Encoding.UTF8.GetString(file.ReadLines().First().Json.Span));
        Assert.StartsWith("line 3 of 'f'", Assert.Throws<ToolException>(() => file.ReadLines().ToList()).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void A_stored_replacement_character_is_text() => Assert.Equal("\ufffd", JsonElement.Parse(Import<int, string>("\ufeffkey,value\n1,\ufffd")[0]).GetProperty("value").GetString());

    [Theory, InlineData("key", "b"), InlineData("key", "=1"), InlineData("the key", "b")]
    public void The_second_header_of_joined_exports_is_refused(string keyName, string secondValue)
    {
        CsvOptions options = new() { Mappings = [(keyName, "key")] };
        var (first, second) = (Export<string, string>(["""{"key":"a","value":"a"}"""], options), Export<string, string>([$$"""{"key":"b","value":"{{secondValue}}"}"""], options));
        var message = Assert.Throws<ToolException>(() => Import<string, string>($"{first.File}\n{second.File}", options)).Message;
        Assert.StartsWith("line 3 of 'f': the row repeats the header", message, StringComparison.Ordinal);
    }

    [Theory, InlineData("value,key"), InlineData("Key,VALUE"), InlineData("\ufeff\"key\",\"value\""), InlineData("\"value\",key,")]
    public void A_line_with_the_names_of_the_header_is_refused(string line) => Assert.Matches(
        "^line 3 of 'f': the row repeats the header.*one by one", Assert.Throws<ToolException>(() => Import<string, string>($"key,value\nvalue2,value\n{line}\ny,b")).Message);

    [Fact]
    public void Text_that_resembles_a_header_or_a_blank_row_is_imported_from_its_export()
    {
        string[] rows = ["""{"key":"","value":" "}""", """{"key":"key","value":"value"}"""];
        Assert.Equal(rows, Import<string, string>(Export<string, string>(rows, new() { IsVerbatim = true }).File));
    }

    [Theory, InlineData(false), InlineData(true)]
    public void An_export_round_trips_and_keeps_text_as_text(bool isVerbatim)
    {
        string?[] texts = ["=1+1", "+49 30", "-x", "@a", "\t=1", "007", "1-2", "MARCH1", "TRUE", "'", "'=1", "", null, " ", @"\D", "a,\"b\"\r\nc", "Zoë"];
        string[] lines =
        [
            .. texts.Select(static (text, i) => $$"""{"key":{"Item1":"{{i:000}}","Item2":{{-i}}},"value":{{JsonSerializer.Serialize(
                new Order(long.MaxValue - i, text, true, DateTime.UnixEpoch.AddTicks(i), Tier.Gold, i == 0 ? [] : null, ["=x"], i / 7.0))}}}"""),
            """{"key":{"Item1":"old","Item2":0},"value":{"Id":1,"IsPaid":false},"expiresAt":"2099-01-31T12:00:00Z"}""",
        ];
        var rows = lines.Select(ToRow);
        var (shape, layout) = Describe<(string, int), Order>();
        var records = new CsvExport(new(shape, layout), new() { IsVerbatim = isVerbatim }).Format(rows, CancellationToken.None).ToArray();
        var mark = isVerbatim ? "" : "'";
        Assert.Equal($"{(isVerbatim ? "" : "\ufeff")}{mark}key.Item1,key.Item2,{mark}Id,{mark}Text,IsPaid,PlacedAt,Tier,{mark}Photo,Tags,Weight,row.expiresAt", records[0]);
        Assert.Equal($"\"{mark}000\",0,{mark}9223372036854775807,\"{mark}=1+1\",true,\"1970-01-01T00:00:00Z\",1,\"{mark}\",\"[\"\"=x\"\"]\",0,", records[1]);
        Assert.All(texts[..12].Index(), text => Assert.Contains($",\"{mark}{text.Item}\",true", records[text.Index + 1], StringComparison.Ordinal));

        // A spreadsheet saves only the quotation marks that are necessary.
        var saved = records.Select(record => isVerbatim ? record : record.Replace("\"'\"", "'", StringComparison.Ordinal).Replace("\"'\\D\"", "'\\D", StringComparison.Ordinal));
        var imported = Import<(string, int), Order>(string.Join('\n', saved));
        Assert.Equal(lines.Length, imported.Length);
        Assert.All(lines.Zip(imported), static pair => Assert.True(JsonElement.DeepEquals(JsonElement.Parse(pair.First), JsonElement.Parse(pair.Second)), pair.ToString()));
    }

    [Theory]
    [InlineData("""{"Note":"called"}""", """{"Name":"a"}""", "refused value.Name")]
    [InlineData("""{"Credit":1,"Joined":"2030-01-31"}""", "", "warned value.Name")]
    [InlineData("""{"Name":"a","Joined":"2030-01-31"}""", """{"Credit":250}""", "refused value.Credit")]
    [InlineData("""{"Name":"a","Joined":"2030-01-31"}""", "", "warned value.Credit")]
    [InlineData("""{"Name":"a","Credit":1,"Joined":"2030-01-31"}""", """{"Note":"x"}""", "warned value.Note (it was \"x\")")]
    [InlineData("""{"Name":"a","Credit":1,"Joined":"2030-01-31"}""", """{"Note":null}""", "accepted")]
    [InlineData("""{"Name":"a","Credit":1,"Joined":"2030-01-31","Friends":[{"Credit":1,"Joined":"2030-01-31"}]}""", "", "warned value.Friends[0].Name")]
    public void A_row_is_refused_if_it_erases_a_member_without_a_default(string value, string stored, string expected)
    {
        var outcome = "accepted";
        var members = new RequiredMembers(JsonLayout.ExtractSchema(Describe<int, Customer>().Layout)!, warning => outcome = $"warned {warning[warning.IndexOf("value.", StringComparison.Ordinal)..]}");
        if (Record.Exception(() => members.Check(Encoding.UTF8.GetBytes(value), Encoding.UTF8.GetBytes(stored))) is FormatException error)
            outcome = $"refused {error.Message["the row lacks ".Length..].Split(',')[0]}";
        Assert.Equal(expected, outcome);
    }

    private static (CollectionShape Shape, Layout? Layout) Describe<TKey, TValue>()
    {
        var layout = ValueCodec.Create<TValue>(DatumFormat.Json(), "t").CreateLayout([("key", LayoutUse.Key, PostcardSerializer.Default.GetConverter<TKey>())]);
        var shape = new CollectionShape(TableKind.Instance, [new RawType(WireNames.Of<TKey>()), new RawType(DatumFormat.Json().WireName!)]);
        shape.ApplyLayout(layout);
        return (shape, layout);
    }

    private static TextRow ToRow(string line) => new([.. JsonElement.Parse(line).EnumerateObject().Select(static field => new TextField(field.Name, "", field.Value.GetRawText()))]);

    private static (string File, string Warnings) Export<TKey, TValue>(string[] lines, CsvOptions options)
    {
        var (shape, layout) = Describe<TKey, TValue>();
        var export = new CsvExport(new(shape, layout), options);
        return (string.Join('\n', export.Format(lines.Select(ToRow), CancellationToken.None)), string.Join('\n', export.Warnings));
    }

    /// <summary>Returns the lines that an export of the imported rows would have.</summary>
    private static string[] Import<TKey, TValue>(string text, CsvOptions? options = null)
    {
        var (shape, layout) = Describe<TKey, TValue>();
        using var file = new ImportFile(new MemoryStream(Encoding.UTF8.GetBytes(text)), "'f'");
        return [.. new CsvImport(file, new(shape, layout), options ?? new(), TextWriter.Null).ReadItems().Select(line => Normalize(JsonElement.Parse(line.Json.Span)))];

        string Normalize(JsonElement item) => ItemExport.FormatJson(new(
        [
            .. shape.Types.Cast<RawType>().Zip(shape.Kind.Roles, (type, role) => type.ToField(role, type.Read(item, role))),
            .. item.EnumerateObject().Where(static field => field is { Name: TextField.ExpiryFieldName, Value.ValueKind: JsonValueKind.String })
                .Select(static field => new TextField(field.Name, "", field.Value.GetRawText())),
        ]));
    }

    private sealed record Link;

    private sealed record Parcel(decimal Weight, double Distance);

    private sealed record Customer(string Name, decimal Credit, DateOnly Joined, string? Note, Customer[]? Friends = null);

    private sealed record Order(long Id, string? Text, bool IsPaid, DateTime PlacedAt, Tier Tier, byte[]? Photo, string[]? Tags, double Weight);
}
